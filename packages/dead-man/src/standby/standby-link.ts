import type { StandbyCharter } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import { acquireFileLock } from "@berth/runtime/state/file-lock";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { hasEnded, ownProcess, processScope } from "../agent-on-duty.ts";
import type { StandbyContents, StandbyFiles } from "./standby-files.ts";

type Published = "agent" | "charter" | "channel" | "guests";

/** The agent's side of the handovers from and to the standby (protocol, step 24). */
export class StandbyLink {
  readonly #files: StandbyFiles;
  readonly #isEnabled: boolean;
  readonly #unit: string | null;
  readonly #unwritten = new Map<Published, StandbyContents[Published]>();
  #state: "idle" | "succeeding" | "on-duty" | "failed" = "idle";
  #mayRestart = false;

  /** @param unit the systemd unit that runs this agent, if any */
  constructor(files: StandbyFiles, isEnabled: boolean, unit = ownUnit()) {
    this.#unit = unit;
    this.#files = files;
    this.#isEnabled = isEnabled;
  }

  /** Whether a standby may be keeping the leases until this agent takes them over. */
  get isSucceeding(): boolean {
    return this.#state === "succeeding";
  }

  /** Call before the store is opened, so that the standby continues while this agent has its lock. */
  announce(): void {
    const [agent, user] = [this.#files.readAgent(), this.#files.knownStoreUser()];
    if (agent === undefined || user === undefined || !hasEnded(agent)) return;
    this.#files.write("openers", { processes: [{ pid: user.pid, startTicks: user.startTicks }, ownProcess()] });
    this.#state = "succeeding";
  }

  /** Ends the standby's grants, and returns its charter. Call with the store open, before the quarantine begins. */
  takeOver(): StandbyCharter | undefined {
    if (!this.isSucceeding || !this.#isEnabled) this.#files.remove("charter", "agent", "openers");
    this.#state = this.#isEnabled ? "on-duty" : "idle";
    this.publish("agent", this.#identity());
    return this.#files.read("charter");
  }

  publish<Name extends Published>(name: Name, content: StandbyContents[Name]): void {
    if (this.#state !== "on-duty") return;
    if (this.#files.write(name, content)) this.#unwritten.delete(name);
    else this.#unwritten.set(name, content);
  }

  retryWrites(): void {
    for (const [name, content] of [...this.#unwritten]) this.publish(name, content);
  }

  /**
   * A planned stop may begin a restart that fails, so the standby takes over for as long as systemd tries to start the
   * agent. After a final stop, or without a unit that tells the two apart, only `restart_grace` keeps the guests.
   */
  onStop(isFinal: boolean): void {
    if (this.#state !== "on-duty") return;
    this.#mayRestart = !isFinal && this.#unit !== null;
    if (this.#mayRestart) {
      this.publish("agent", { ...this.#identity(), wasStopped: true });
      return;
    }
    this.#state = "idle";
    this.#files.remove("charter", "agent");
  }

  /** Hands over to the standby without waiting for the process to exit. Call once the protocol has stopped. */
  onFailure(error: unknown): void {
    const code = error instanceof AgentError ? error.code : "";
    if (this.#state === "idle" || this.#state === "failed" || code === "STORE_LOCKED") return;
    const [charter, agent] = [this.#files.read("charter"), this.#files.readAgent()];
    if (charter !== undefined && /^(STORE|DISK)_/.test(code))
      this.#files.write("charter", { ...charter, votes: undefined });
    if (agent !== undefined) this.publish("agent", { ...agent, hasEnded: true });
    this.#state = "failed";
  }

  /** Leaves the store's lock file behind as a killed agent does. It shows that no earlier release has run since. */
  async beforeExit(): Promise<void> {
    if (this.#state === "failed" || this.#mayRestart) await acquireFileLock(this.#files.lockPath, 0).catch(() => {});
  }

  #identity(): StandbyContents["agent"] {
    return { ...ownProcess(), scope: processScope(), unit: this.#unit ?? undefined };
  }
}

function ownUnit(): string | null {
  return /\/(berth-agent\.service)$/m.exec(readOrUndefined("/proc/self/cgroup") ?? "")?.[1] ?? null;
}
