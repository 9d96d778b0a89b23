/** The commands around the core: the agent's unit at a power-off, `berth fleet shutdown` and `berth maintain`. */
import type { Machine } from "../host/machine.ts";
import type { Fleet } from "../world/fleet.ts";
import { operatorName } from "../world/requests.ts";
import { powerOffGraceMs, stopWaitMs } from "./faults.ts";
import type { InjectorContext, Injectors } from "./injection.ts";

const pollMs = 500;
const bootMs = 10_000;
const poweringOff = new WeakSet<Machine>();

const summaryOf = (machine: Machine) => (machine.isResponsive ? machine.agent?.core.summary(machine.now()) : undefined);

/** Calls `step` now and at intervals, until it returns true. */
function repeat(fleet: Fleet, step: () => boolean, everyMs = pollMs): void {
  if (!step()) fleet.queue.after(everyMs, () => repeat(fleet, step, everyMs), undefined);
}

function powerOff(machine: Machine, backAtMs: number, { fleet, operator }: InjectorContext): void {
  if (poweringOff.has(machine) || !machine.isResponsive) return;
  poweringOff.add(machine);
  const { queue, oracle } = fleet;
  const { agent } = machine;
  const drains =
    machine.isHypervisor && !fleet.draining.has(machine.node) && summaryOf(machine)?.shutdown === undefined;
  if (drains) {
    operator.send(machine, { kind: "drain-terms", terms: { live: [], down: "all" } });
    operator.drain(machine, "drain");
  }
  operator.request(machine, { kind: "switching-off" });
  const boot = (): void => {
    poweringOff.delete(machine);
    machine.addOffReason(-1);
    if (drains) repeat(fleet, undrain);
  };
  const undrain = (): boolean => {
    if (machine.isResponsive) operator.drain(machine, "undrain");
    return machine.isResponsive;
  };
  let exitByMs: number | undefined;
  repeat(
    fleet,
    () => {
      if (machine.agent === agent) {
        if (exitByMs === undefined) {
          if (summaryOf(machine)?.shutdown?.isComplete !== true) return false;
          exitByMs = queue.nowMs + stopWaitMs;
          operator.send(machine, {
            kind: "restarting",
            forMs: powerOffGraceMs,
            powersOff: true,
            stamp: Math.round(queue.nowMs),
          });
          return false;
        }
        if (agent?.preparesRestart === true && queue.nowMs < exitByMs) return false;
      }
      fleet.log(machine.name, "powers off");
      oracle.site.poweredOff(machine);
      machine.addOffReason(1);
      oracle.outages.faultBegan();
      queue.at(Math.max(backAtMs, queue.nowMs + bootMs), boot, undefined);
      return true;
    },
    pollMs / 5,
  );
}

export const siteFaults = {
  "power-off": ({ host, forMs }, context) =>
    powerOff(context.fleet.machineAt(host), context.fleet.queue.nowMs + forMs, context),
  "fleet-shutdown": ({ host, forMs, powersOff, withinMs }, context) => {
    const { fleet, operator } = context;
    const endMs = fleet.queue.nowMs + forMs;
    const within_seconds = withinMs && withinMs / 1_000;
    if (
      !operator.request(fleet.machineAt(host), {
        kind: "shutdown",
        poweroff: powersOff,
        within_seconds,
        operator: operatorName,
      })
    )
      return;
    repeat(fleet, () => {
      for (const machine of fleet.members()) {
        const { fleet: order, isComplete } = summaryOf(machine)?.shutdown ?? {};
        if (order?.powersOff === true && isComplete) powerOff(machine, endMs + 1_000 * machine.node, context);
        else if (order?.powersOff === false && !powersOff && fleet.queue.nowMs >= endMs)
          operator.request(machine, { kind: "cancel-shutdown", operator: operatorName });
      }
      return false;
    });
  },
  maintain: ({ host, forMs }, { fleet, operator }) => {
    const machine = fleet.machineAt(host);
    const run = fleet.queue.scheduled;
    let repeatAtMs = 0;
    const request = (step: "draining" | "free") => {
      if (fleet.queue.nowMs < repeatAtMs) return;
      repeatAtMs = fleet.queue.nowMs + 5_000;
      operator.request(machine, { kind: "maintenance", run, step, operator: operatorName });
    };
    let endMs: number | undefined;
    repeat(fleet, () => {
      const summary = summaryOf(machine);
      if (summary === undefined) return false;
      const hasSlot = summary.maintenance?.run === run && summary.maintenance.step !== "free";
      if (endMs === undefined && hasSlot) {
        endMs = fleet.queue.nowMs + forMs;
        fleet.log(machine.name, "has the maintenance slot");
        fleet.oracle.site.tookSlot(machine, endMs);
      } else if (endMs === undefined) request("draining");
      else if (!hasSlot) return true;
      else if (fleet.queue.nowMs >= endMs) request("free");
      return false;
    });
  },
} satisfies Partial<Injectors>;
