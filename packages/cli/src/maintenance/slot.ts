import { randomInt } from "node:crypto";
import type { AgentClient } from "@berth/agent/api/client";
import type { MaintenanceItem } from "@berth/agent/status/items/status-items";
import { maintenanceOperation } from "@berth/agent/status/views/operations";
import { AgentError } from "@berth/runtime/agent-error";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { asSentence, progressOf } from "../waiting/operation-progress.ts";
import { type Progress, uninterrupted, waitUntil } from "../waiting/wait.ts";

/** A request can be lost with its ballot. One that waits for another host is repeated only to remain listed. */
const repeatMs = { open: 5_000, waiting: 30_000 };
/** The command may have restarted the agent or the network. */
const writeTimeoutSeconds = 120;
/** A wait of hours must outlast any restart of the agent. */
const awayMs = Number.POSITIVE_INFINITY;

export const releaseRemedy = (host: string) =>
  `No other host begins its maintenance. Repair ${host}, and run \`berth maintain --release\` and \`berth undrain ${host}\`.`;

export async function currentSlot(client: AgentClient): Promise<MaintenanceItem | undefined> {
  const slot = (await client.status()).items[0]?.maintenance;
  return slot?.step === "free" ? undefined : slot;
}

/** One run's use of the fleet's maintenance slot. */
export class Slot {
  readonly #client: AgentClient;
  readonly #session: Session;
  readonly #terms: {
    readonly run: number;
    readonly operator: string;
    readonly seconds?: number;
    readonly holder?: string;
  };

  /** @param terms `seconds` is the time for each step; `run` and `holder` name an existing run that is to be freed */
  constructor(
    client: AgentClient,
    terms: { run?: number; operator: string; seconds?: number; holder?: string },
    session: Session,
  ) {
    this.#session = session;
    this.#client = client;
    this.#terms = { run: randomInt(2 ** 47), ...terms };
  }

  /** Returns whether another run had the slot first. @throws CliError REFUSED if that run fails */
  async take(timeoutSeconds: number): Promise<boolean> {
    let [sentMs, hasWaited] = [Number.NEGATIVE_INFINITY, false];
    const poll = async (): Promise<Progress> => {
      const slot = await currentSlot(this.#client);
      if (slot?.run === this.#terms.run) return { done: true };
      if (slot?.problem !== undefined)
        throw new CliError("REFUSED", `the maintenance of ${slot.host} has failed: ${slot.problem}`, {
          remedy: releaseRemedy(slot.host),
        });
      hasWaited ||= slot !== undefined;
      if (performance.now() >= sentMs + repeatMs[slot ? "waiting" : "open"]) {
        sentMs = performance.now();
        await this.#send("draining");
      }
      return {
        done: false,
        left: slot ? `Waiting for the slot: ${slot.host} is ${slot.step}.` : "Asking for the slot.",
      };
    };
    try {
      await waitUntil(
        { poll: () => poll().catch(withoutQuorum), timeoutSeconds, what: "the other host's maintenance", awayMs },
        this.#session,
      );
    } catch (error) {
      await this.#send("free").catch(() => {});
      throw error;
    }
    return hasWaited;
  }

  /** Returns once the voters have the step. An interrupt does not end the wait, which may have to record it. */
  async write(step: MaintenanceItem["step"], reason = ""): Promise<void> {
    let [sentMs, problem] = [Number.NEGATIVE_INFINITY, "the voters do not respond"];
    let isWritten = false;
    const poll = async (): Promise<Progress> => {
      try {
        const slot = await currentSlot(this.#client);
        const isOwn = slot?.run === this.#terms.run;
        isWritten = isOwn ? slot.step === step : step === "free";
        if (isWritten) return { done: true };
        if (!isOwn) throw new CliError("REFUSED", "an operator has released the slot, so this run ends");
        if (performance.now() >= sentMs + repeatMs.open) {
          sentMs = performance.now();
          await this.#send(step, reason);
        }
      } catch (error) {
        if (!(error instanceof AgentError) || error.code === "NOT_AUTHORISED") throw error;
        problem = error.message;
      }
      return { done: false, left: problem, note: null };
    };
    const wait = { poll, timeoutSeconds: writeTimeoutSeconds, what: "the update of the slot", periodMs: 250 };
    await waitUntil({ ...wait, mayTimeOut: true, signal: uninterrupted }, this.#session);
    if (!isWritten) throw new CliError("MAINTENANCE_FAILED", `the slot cannot be updated: ${problem}`);
  }

  /** The agent checks the host and frees the slot. @throws CliError MAINTENANCE_FAILED */
  async awaitCheck(): Promise<void> {
    const poll = async (): Promise<Progress> => {
      const slot = await currentSlot(this.#client);
      if (slot?.run !== this.#terms.run) return { done: true };
      const operation = maintenanceOperation(slot);
      if (operation.state === "failed")
        throw new CliError("MAINTENANCE_FAILED", `${slot.host} did not pass its check: ${operation.detail}`, {
          remedy: releaseRemedy(slot.host),
        });
      return progressOf(operation, { left: asSentence(operation) });
    };
    const timeoutSeconds = (this.#terms.seconds ?? 0) + writeTimeoutSeconds;
    await waitUntil({ poll, timeoutSeconds, what: "the check", awayMs, listedBy: this.#client }, this.#session);
  }

  async #send(step: MaintenanceItem["step"], reason = ""): Promise<void> {
    await this.#client.operate({
      command: { kind: "maintenance", ...this.#terms, step, reason: reason.slice(0, 1_000) },
    });
  }
}

/** The agent refuses the request while it has no quorum, which may return. */
function withoutQuorum(error: unknown): Progress {
  if (error instanceof AgentError && error.code === "REFUSED")
    return { done: false, left: `Waiting: ${error.message}.` };
  throw error;
}
