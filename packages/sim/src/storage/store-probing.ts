import { type HostEvent, IoHistory, probePeriodMs, StoreHistory, StoreStamps } from "@berth/claims";
import type { StoresNotice } from "../data/notice.ts";
import type { HostPorts, ProcessHost } from "../host/host-ports.ts";

interface Agent {
  readonly machine: ProcessHost;
  handle(event: HostEvent): void;
  whenAwake(work: () => void): void;
}

export type StoresListener = (host: string, notice: StoresNotice) => void;

/** All simulated disks are on one store. */
const store = "storage";
const tickMs = 1_000;

/** Starts one agent's storage probes. A probe waits for the storage until the next one is due. */
export function startProbing(agent: Agent, { queue, settings, reportStores }: HostPorts): StoresListener {
  const { machine } = agent;
  const periodMs = probePeriodMs(settings.storeFailoverMs);
  const history = new StoreHistory();
  let io = new IoHistory(periodMs);
  const stamps = new StoreStamps(machine.identity);
  let probe = { beganMs: Number.NEGATIVE_INFINITY, isPending: false };
  const hasFence = (name: string) =>
    machine.policy.some(({ guest, diskFence }) => guest === name && diskFence !== undefined);
  const tick = (): void => {
    const { bootMs } = machine.now();
    history.tick(bootMs);
    const isDue = bootMs - probe.beganMs >= periodMs;
    const responds = machine.storage.lostMs === undefined && machine.storage.probeCuts === 0;
    const hasResult = responds ? isDue || probe.isPending : isDue && probe.isPending;
    if (hasResult) history.add(responds ? { is: "responds" } : { is: "hangs", why: "no response" }, bootMs);
    probe = { beganMs: isDue ? bootMs : probe.beganMs, isPending: !responds && (isDue || probe.isPending) };
    const report = history.report(store, bootMs);
    if (report?.is === "hangs")
      io.add({ completed: machine.storage.lostMs ?? queue.nowMs, isUnanswered: true }, bootMs);
    else io = new IoHistory(periodMs);
    if (report !== undefined && hasResult)
      reportStores(machine.node, {
        kind: "stores",
        stores: [report],
        stamp: stamps.stamp(bootMs),
        sentMs: queue.nowMs,
      });
    if (report !== undefined && (hasResult || report.is === "hangs")) {
      const users = [...machine.hypervisor.processes.keys()].map((guest) => ({
        guest,
        disks: [{ store, lateWrites: machine.storage.lateWrites(guest, hasFence(guest)), stalledMs: io.stalledMs }],
      }));
      agent.handle({ kind: "stores", host: machine.identity, stores: [report], users });
    }
    queue.after(tickMs, () => agent.whenAwake(tick), undefined);
  };
  tick();
  return (host, { stores, stamp }) =>
    agent.whenAwake(() => {
      const delayMs = stamps.receive(host, stores, stamp, machine.now().bootMs);
      agent.handle({ kind: "stores", host, stores, delayMs });
    });
}
