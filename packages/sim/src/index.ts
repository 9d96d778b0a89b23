export type { Fault, FaultKind } from "./faults/faults.ts";
export type { Violation, ViolationCode } from "./oracle/violation.ts";
export { generateFleet } from "./seeds/generate-fleet.ts";
export type { GeneratorOptions } from "./seeds/generator-options.ts";
export { type FleetResult, runFleet } from "./seeds/run-fleet.ts";
export { type LogLine, renderLine, SimulationLog } from "./time/simulation-log.ts";
export type { FleetSpec, GuestSpec } from "./world/fleet-spec.ts";
export { World } from "./world/world.ts";
export type { WorldOptions } from "./world/world-options.ts";
