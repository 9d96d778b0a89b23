import type { Machine } from "../host/machine.ts";
import type { EventQueue } from "../time/event-queue.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import type { Network } from "../world/network.ts";
import type { ClaimOracle } from "./claims.ts";
import type { ExecutionOracle } from "./executions.ts";
import type { ViolationCode } from "./violation.ts";

export interface ObservedFleet {
  readonly spec: FleetSpec;
  readonly queue: EventQueue;
  readonly network: Pick<Network<unknown>, "isClear">;
  readonly machines: readonly Machine[];
  readonly clones: readonly Machine[];
  readonly desiredGuests: readonly {
    readonly wanted: "running" | "down";
    readonly promised: boolean;
    readonly eligible: readonly number[];
  }[];
  readonly oracle: {
    readonly claims: ClaimOracle;
    readonly executions: ExecutionOracle;
    readonly data: ReadonlyMap<string, unknown>;
    isPinnedTo(machine: Machine, guest: string): boolean;
    report(code: ViolationCode, text: string): void;
  };
  machineNamed(name: string): Machine | undefined;
}
