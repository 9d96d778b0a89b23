/** Pushes the edits of jobs from this host, each at most once. The caller has checked that the job may do so. */
import { setTimeout as delay } from "node:timers/promises";
import { commandEditsOf } from "@berth/host-policy/rollout/command-edits";
import { intactDocument, newestDocument, storedNumbers } from "@berth/host-policy/rollout/policy-history";
import { requirePusher } from "@berth/host-policy/rollout/policy-push";
import { signRequested } from "@berth/host-policy/rollout/sign-request";
import { AgentError } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import type { FleetAccess } from "../../commands/fleet-access.ts";
import type { RolloutController } from "../../rollout/rollout-controller.ts";
import type { PushedPolicy } from "../../status/items/job-items.ts";
import { editInWorker } from "../policy-edits/edit-worker.ts";
import type { GuestEdit } from "../policy-edits/guest-edit.ts";
import { requireDeliverable, whyOutdated } from "../policy-edits/push-checks.ts";
import { asPassing, type GuestJob } from "./job-schema.ts";

const patienceMs = 20_000;
const pollMs = 100;

const markOf = ({ id, at }: GuestJob) => `${id}/${at}`;

export class EditPusher {
  readonly #config: BerthConfig;
  readonly #fleet: FleetAccess;
  readonly #rollout: Pick<RolloutController, "refresh">;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(config: BerthConfig, fleet: FleetAccess, rollout: Pick<RolloutController, "refresh">) {
    this.#config = config;
    this.#fleet = fleet;
    this.#rollout = rollout;
  }

  /** Returns the host that signs for this one, or undefined if it has the fleet key. @throws AgentError NOT_AUTHORISED */
  async signer(): Promise<string | undefined> {
    try {
      requirePusher(this.#config.stateDir);
      return undefined;
    } catch (error) {
      if (!(error instanceof AgentError && error.condition === "FLEET_KEY_ABSENT")) throw error;
      return (await this.#fleet.signPolicy(undefined)).signer;
    }
  }

  /** Resolves once the reachable hosts have the policy, so that it survives the loss of this one. */
  async push(job: GuestJob): Promise<PushedPolicy> {
    const pushed = await this.#inTurn(async () => {
      await this.#catchUp();
      return (await this.stored(job)) ?? this.#sign(job);
    });
    if (pushed.unchanged) return pushed;
    await this.#until(() => this.#whyNotSpread(pushed.number)).catch(() => {});
    const kept = intactDocument(this.#config.stateDir, pushed.number);
    if (kept === undefined || kept.digest === pushed.digest) return pushed;
    throw new AgentError("OPERATION_FAILED", "another signer pushed a policy at the same moment");
  }

  /** Like {@link stored}, but waits for the pushes that are under way. */
  find(job: GuestJob): Promise<PushedPolicy | undefined> {
    return this.#inTurn(() => this.#catchUp().then(() => this.stored(job)));
  }

  /** Looks for the job's current edit in this host's history. */
  async stored(job: GuestJob): Promise<PushedPolicy | undefined> {
    const { stateDir } = this.#config;
    for (const number of storedNumbers(stateDir).filter((each) => each > job.afterPolicy)) {
      const document = intactDocument(stateDir, number);
      if (document !== undefined && (await commandEditsOf(document)).job === markOf(job))
        return { number, digest: document.digest, from: document.from, unchanged: false, first_edit: false };
    }
    return undefined;
  }

  async #sign(job: GuestJob): Promise<PushedPolicy> {
    const [config, fleet, { command, operator, origin }] = [this.#config, this.#fleet, job];
    const [{ stateDir }, { self }] = [config, await fleet.rollout()];
    if (self !== origin && (newestDocument(stateDir)?.entry ?? null) === null)
      throw new AgentError(
        "OPERATION_FAILED",
        `no pushed policy is in force, and only ${origin} has the files to edit`,
      );
    const edit = job.steps[job.at]?.edit as GuestEdit;
    const edited = await editInWorker({ command, job: markOf(job), config, guest: job.guests[0], edit }, fleet);
    const { entry, bundle, digest, after } = edited.push;
    const result = { digest, from: self, unchanged: edited.isUnchanged, first_edit: edited.isFirstEdit };
    if (edited.isUnchanged) return { ...result, number: edited.number };
    const signer = await this.signer();
    requireDeliverable(edited.push, signer);
    const request = { version: 1, act: "policy push", operator, entry, bundle, digest, after } as const;
    const signing =
      signer === undefined
        ? signRequested(stateDir, request, Date.now(), self === origin ? undefined : origin)
        : fleet.signPolicy(request);
    const { number = 0 } = await signing.catch(asPassing);
    // The controller would otherwise find the new policy only at its next tick.
    this.#rollout.refresh();
    await this.#until(async () =>
      intactDocument(stateDir, number) === undefined
        ? `${signer} has signed policy ${number}, which has not arrived here`
        : undefined,
    );
    return { ...result, number, from: signer ?? self };
  }

  #catchUp(): Promise<void> {
    return this.#until(async () => whyOutdated(this.#config.stateDir, await this.#fleet.rollout()));
  }

  async #whyNotSpread(number: number): Promise<string | undefined> {
    const { peers, rollout } = await this.#fleet.rollout();
    const signature = intactDocument(this.#config.stateDir, number)?.signature;
    const behind = peers.find(({ state, member }) => {
      const status = rollout?.hosts.get(member.hostId);
      return state === "up" && status !== undefined && status.newest <= number && status.mark !== signature;
    });
    return behind && `${behind.member.hostId} lacks policy ${number}`;
  }

  async #until(poll: () => Promise<string | undefined>): Promise<void> {
    for (const endMs = performance.now() + patienceMs; ; await delay(pollMs)) {
      const left = await poll();
      if (left === undefined) return;
      if (performance.now() > endMs) throw new AgentError("OPERATION_FAILED", left);
    }
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => {});
    return result;
  }
}
