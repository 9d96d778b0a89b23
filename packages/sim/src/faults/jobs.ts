/** Guest commands whose jobs are in progress when the other faults strike. */
import { type JobCommand, jobCommands } from "../jobs/commands.ts";
import { jobFiles } from "../jobs/job-files.ts";
import { Prng } from "../time/prng.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";
import { during, guestName, type Injectors } from "./injection.ts";
import type { FaultTimes } from "./plan.ts";

interface Window {
  readonly times: FaultTimes;
  readonly fromMs: number;
  readonly forMs: number;
}

const commands = Object.keys(jobCommands) as JobCommand[];

/** Most jobs begin shortly before another fault, on the host that it strikes, and many outlast a lease. */
export function withJobs(spec: FleetSpec, { times, fromMs, forMs }: Window): FleetSpec {
  const random = Prng.stream(spec.seed, "jobs");
  const anyMs = () => Math.round(fromMs + random.unit() * forMs);
  const jobs = Array.from({ length: 3 + random.below(6) }, (): Fault => {
    const other = spec.faults.length > 0 && random.chance(0.8) ? random.pick(spec.faults) : undefined;
    const struck = other && ("host" in other ? other.host : "side" in other ? other.side[0] : undefined);
    const stepMs = Math.round(random.pick([500, times.fenceMs, 3 * times.leaseMs]) * random.between(0.5, 1.5));
    const command = random.pick(commands);
    const hasOwner = command !== "delete" && (["move", "merge", "revert"].includes(command) || random.chance(0.5));
    return {
      kind: "job",
      atMs: other === undefined ? anyMs() : Math.max(fromMs, Math.round(other.atMs - random.unit() * stepMs)),
      host: struck !== undefined && struck < spec.hosts ? struck : random.below(spec.hosts),
      forMs: stepMs,
      command,
      ...(hasOwner && { guest: random.below(spec.guests.length) }),
    };
  });
  const damage: Fault[] = random.chance(0.15)
    ? [{ kind: "damaged-job", atMs: anyMs(), host: random.pick(spec.voters) }]
    : [];
  return { ...spec, faults: [...spec.faults, ...jobs, ...damage].sort((a, b) => a.atMs - b.atMs) };
}

export const jobFaults = {
  /** Like the agent, this hands a job to its guest's owner. */
  job: ({ host, guest, command, forMs: stepMs }, { fleet }) => {
    const id = `${Math.round(fleet.queue.nowMs)}-${command}`;
    const name = guest === undefined ? "stopped" : guestName(fleet, guest);
    const owner = fleet.machineNamed(fleet.oracle.claims.owner(name)?.value.owner ?? "");
    const machine = (command === "edit" ? undefined : owner) ?? fleet.machineAt(host);
    const steps = jobCommands[command].map((kind) => ({ kind }));
    const start = { round: 0, serial: 1, phase: "forward", at: 0, hasBegun: false } as const;
    if (machine.isResponsive) machine.agent?.jobs?.begin({ ...start, id, guests: [name], steps, stepMs, host: "" });
  },
  "stuck-tools": ({ host, forMs }, { fleet }) =>
    during(fleet, forMs, "", (by) => {
      fleet.machineAt(host).tools.isStuck = by > 0;
    }),
  "damaged-job": ({ host }, { fleet }) => {
    const machine = fleet.machineAt(host);
    const [key] = jobFiles(machine.disk).at(-1) ?? [];
    if (key === undefined || !machine.isResponsive) return;
    machine.addAgentDownReason(1);
    machine.disk.records.set(key, null);
    machine.addAgentDownReason(-1);
  },
} satisfies Partial<Injectors>;
