/** The last step of `berth maintain`: checks the host, undrains it and frees the slot. It must survive the reboot. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { GuestId, MaintenanceSlot } from "@berth/claims";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { z } from "zod";
import type { HostContext } from "../core/host-context.ts";
import { readJsonFile } from "../core/json-file.ts";
import type { Service } from "../core/service.ts";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { whyNotReady } from "../status/views/host-ready.ts";
import { replicationItems, replicationText } from "../status/views/replication.ts";
import { hasQuorum } from "./host-checks.ts";

/** The state of the host before the command ran. `unready` lists the guests that it could not start even then. */
const baselineSchema = z.object({
  version: z.literal(1),
  run: z.number(),
  wasDrained: z.boolean(),
  stepMs: z.number(),
  unready: z.array(z.string()),
});
type Baseline = z.infer<typeof baselineSchema>;

/** The host must be healthy for this long, in which every probe has run again. */
const steadyMs = 5_000;
const retryMs = 5_000;

interface Dependencies extends Pick<HostContext, "agent" | "home" | "ownership" | "events"> {
  readonly readiness: { request(guests: readonly GuestId[]): void };
}

export class MaintenanceCheck implements Service {
  readonly #deps: Dependencies;
  readonly #source: { snapshot(): AgentSnapshot };
  readonly #baselinePath: string;
  /** A file in the runtime directory, which a reboot empties. */
  readonly #sameBootPath: string;
  #wasDrained = false;
  #healthySinceMs: number | undefined;
  #nextMs = 0;

  constructor(deps: Dependencies, source: { snapshot(): AgentSnapshot }) {
    this.#deps = deps;
    this.#source = source;
    this.#baselinePath = join(deps.home.stateDir, "maintenance.json");
    this.#sameBootPath = join(deps.agent.runDir, "maintenance-boot");
  }

  /** Called before a step of the command is proposed. @throws if the baseline cannot be stored */
  onRequest({ run, step, dueAtMs }: MaintenanceSlot): void {
    const snapshot = this.#source.snapshot();
    if (step === "draining" && this.#ownSlot() === undefined) {
      this.#wasDrained = snapshot.draining;
      writeFileSync(this.#sameBootPath, "");
    }
    if (step === "checking") this.#deps.readiness.request(snapshot.claims.guests.map(({ guest }) => guest));
    if (step !== "running") return;
    const unready = obstaclesOf(snapshot).flatMap(({ guest, kind }) => (kind === "unchecked" ? [] : guest));
    const baseline: Baseline = { version: 1, run, wasDrained: this.#wasDrained, stepMs: dueAtMs - Date.now(), unready };
    writeFileAtomically(this.#baselinePath, JSON.stringify(baseline));
  }

  tick(): void {
    const slot = this.#ownSlot();
    if (slot?.step !== "checking") this.#healthySinceMs = undefined;
    if (slot === undefined || slot.step === "failed" || performance.now() < this.#nextMs) return;
    if (slot.step !== "checking" && existsSync(this.#sameBootPath)) return;
    const snapshot = this.#source.snapshot();
    // The voters must confirm this host's copy of the slot, which may have been released while the host was off.
    if (!hasQuorum(snapshot) || snapshot.claims.holds?.isSettled !== true) return;
    const baseline = readJsonFile(this.#baselinePath, baselineSchema);
    if (slot.step === "draining" || slot.step === "running")
      this.#propose({ ...slot, step: "failed", reason: "the host rebooted before the command had ended" });
    else if (baseline?.run !== slot.run)
      this.#propose({ ...slot, step: "failed", reason: `${this.#baselinePath} is missing or damaged` });
    else if (slot.step === "rebooting")
      this.#propose({ ...slot, step: "checking", dueAtMs: Date.now() + baseline.stepMs });
    else this.#check(slot, baseline, snapshot);
  }

  #check(slot: MaintenanceSlot, baseline: Baseline, snapshot: AgentSnapshot): void {
    const [reason] = problemsAfterMaintenance(snapshot, baseline.unready);
    if (reason !== undefined) {
      this.#healthySinceMs = undefined;
      if (Date.now() >= slot.dueAtMs) this.#propose({ ...slot, step: "failed", reason });
      else if (slot.reason === "" || !reason.startsWith(slot.reason)) this.#propose({ ...slot, reason });
      return;
    }
    this.#healthySinceMs ??= performance.now();
    if (performance.now() < this.#healthySinceMs + steadyMs) return;
    if (snapshot.draining && !baseline.wasDrained) this.#deps.events.emit("internal-command", { kind: "undrain" });
    else this.#propose({ ...slot, step: "free", reason: "" });
  }

  #ownSlot(): MaintenanceSlot | undefined {
    const slot = this.#deps.ownership.standing().maintenance;
    return slot?.host === this.#deps.home.self && slot.step !== "free" ? slot : undefined;
  }

  #propose(slot: MaintenanceSlot): void {
    this.#nextMs = performance.now() + retryMs;
    this.#deps.events.emit("internal-command", { kind: "maintenance", slot, stamp: Date.now() });
  }
}

/** The drain has taken local disks away, so their absence is no fault of the host. */
function obstaclesOf({ readiness, self }: AgentSnapshot) {
  return readiness?.get(self)?.obstacles.filter(({ kind }) => kind !== "local-data") ?? [];
}

function problemsAfterMaintenance(snapshot: AgentSnapshot, unreadyBefore: readonly GuestId[]): string[] {
  const obstacles = obstaclesOf(snapshot).filter(({ guest }) => !unreadyBefore.includes(guest));
  const degraded = replicationItems(snapshot).filter(
    ({ state, replicas }) => state !== "in-sync" && replicas.some(({ host }) => host === snapshot.self),
  );
  return [
    ...whyNotReady(snapshot),
    ...obstacles.map(({ guest, why }) => `it cannot start ${guest}: ${why}`),
    ...degraded.map(replicationText),
  ];
}
