/** Feeds `@berth/records/fenced-writes` with the request counters of a host's pinned guests, as the agent does. */
import type { Host, HostEvent } from "@berth/claims";
import { afterSample, remedyOf, type WriteHistory } from "@berth/records/fenced-writes";
import type { GuestProcess } from "../host/guest-process.ts";
import type { HostPorts, ProcessHost } from "../host/host-ports.ts";

interface Agent {
  readonly machine: ProcessHost;
  readonly core: Host;
  handle(event: HostEvent): void;
  whenAwake(work: () => void): void;
}

interface Watch {
  done: number;
  failed: number;
  history: WriteHistory;
}

const periodMs = 4_000;
/** A watch outlives its agent, like the real agent's file in `run_dir`. */
const watches = new WeakMap<GuestProcess, Watch>();

/** An executing guest counts as having made one request between two samples. */
export function startSampling(agent: Agent, { queue }: HostPorts): void {
  const { machine, core } = agent;
  const { storage, hypervisor } = machine;
  const sample = (process: GuestProcess): void => {
    const { guest } = process;
    const now = machine.now();
    const { inc, leaseRemainingMs } = core.summary(now);
    if (!watches.has(process) && core.guest(guest)?.pinnedTo !== machine.identity) return;
    const watch = watches.get(process) ?? { done: 0, failed: 0, history: { inc, requests: [] } };
    watches.set(process, watch);
    const reachesStorage = storage.lostMs === undefined;
    if (!process.paused && reachesStorage) watch[storage.isRevoked(process) ? "failed" : "done"] += 1;
    const counts = [{ name: "writes", done: watch.done, failed: watch.failed, isStopped: false }];
    const next = { nowMs: now.bootMs, inc, isLeased: leaseRemainingMs > 0, reachesStorage, counts };
    watch.history = afterSample(watch.history, next);
    const remedy = remedyOf(watch.history, next);
    if (remedy !== undefined)
      agent.handle({ kind: "guest-fault", guest, fault: remedy === "pause" ? "writes-failing" : "writes-fenced" });
  };
  const tick = (): void => {
    for (const process of [...hypervisor.processes.values()]) sample(process);
    queue.after(periodMs, () => agent.whenAwake(tick), undefined);
  };
  tick();
}
