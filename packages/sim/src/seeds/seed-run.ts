import { faultText } from "../faults/text.ts";
import type { Violation } from "../oracle/violation.ts";
import { renderLine, SimulationLog } from "../time/simulation-log.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import type { WorldOptions } from "../world/world-options.ts";
import { generateFleet } from "./generate-fleet.ts";
import type { GeneratorOptions } from "./generator-options.ts";
import { runFleet } from "./run-fleet.ts";
import { shrink } from "./shrink.ts";

export interface SeedFailure {
  readonly seed: number;
  readonly violation: Violation;
  /** The smallest plan that still fails in the same way. */
  readonly shortest: FleetSpec;
}

export function runSeed(
  seed: number,
  options: GeneratorOptions = {},
  world: WorldOptions = {},
): SeedFailure | undefined {
  const spec = generateFleet(seed, options);
  const { violation } = runFleet(spec, world);
  return violation === undefined ? undefined : { seed, violation, shortest: spec };
}

export function shorten(failure: SeedFailure, world: WorldOptions = {}): SeedFailure {
  const kind = kindOf(failure.violation);
  const { log: _, ...quiet } = world;
  const shortest = shrink(failure.shortest, (candidate) => kindOf(runFleet(candidate, quiet).violation) === kind);
  return { ...failure, shortest };
}

/** Unrelated faults can share a code, so the first words of the text count too, without the numbers in names. */
function kindOf(violation: Violation | undefined): string | undefined {
  return violation && `${violation.code} ${violation.text.replace(/\d+/g, "").split(" ", 3).join(" ")}`;
}

export function describeFailure(failure: SeedFailure, command: string, world: WorldOptions = {}): string {
  const { shortest, violation, seed } = failure;
  const log = new SimulationLog();
  const again = runFleet(shortest, { ...world, log });
  const lines = [
    `seed ${seed}: ${violation.code} at ${(violation.atMs / 1000).toFixed(3)} s: ${violation.text}`,
    fleetText(shortest),
    `shortest trace (${shortest.faults.length} faults; trace ${again.traceHash}):`,
    ...shortest.faults.map(
      (fault) => `  ${(fault.atMs / 1000).toFixed(3).padStart(9)} s  ${faultText(shortest, fault)}`,
    ),
    ...(shortest.last ?? []).map((fault) => `      then, permanently: ${faultText(shortest, fault)}`),
    "last lines of the log:",
    ...log.lines.slice(-40).map((line) => `  ${renderLine(line)}`),
    `replay: ${command}`,
  ];
  return lines.join("\n");
}

export function fleetText(spec: FleetSpec): string {
  const witness = spec.witnesses > 0 ? ` and ${spec.witnesses} witness` : "";
  const hosts = `${spec.hosts} host${spec.hosts === 1 ? "" : "s"}${witness}`;
  return `fleet: ${hosts}, ${spec.voters.length} voter${spec.voters.length === 1 ? "" : "s"}, ${spec.guests.length} guests, profile ${spec.profile}, ${spec.timing} timing`;
}
