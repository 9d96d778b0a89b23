import type { GuestId, Host, HostEvent, HostId, Note } from "@berth/claims";
import type { GuestMover } from "@berth/drivers/guest-mover";
import type { GuestPromise, ObservedDomain } from "@berth/model";
import type { HostClock } from "@berth/runtime/clock/clock";
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import type { DiskLedger } from "./disks/disk-ledger.ts";
import type { FleetLinks } from "./link/fleet-links.ts";
import type { MoveBoard } from "./move-board.ts";
import type { MoveExchange } from "./move-exchange.ts";

/** What moves need of the rest of the agent. */
export interface MoveSurroundings {
  readonly self: HostId;
  readonly stateDir: string;
  readonly agent: Pick<AgentConfig, "moves" | "remoteOrders">;
  readonly clock: HostClock;
  /** To read from; `tell` is the way in. */
  readonly machine: Host;
  readonly tell: (event: HostEvent) => void;
  readonly note: (note: Note) => void;
  readonly promiseOf: (guest: GuestId) => GuestPromise | undefined;
  /** As of the last look. */
  readonly domainOf: (guest: GuestId) => ObservedDomain | undefined;
  readonly isMovable: (guest: GuestId) => boolean;
  readonly isQuorum: (guest: GuestId) => boolean;
  readonly openMover: (guest: GuestId) => Promise<GuestMover>;
  /** Lets libvirt's hook know that this start is the agent's own. */
  readonly ownStart: <Result>(guest: GuestId, start: () => Promise<Result>) => Promise<Result>;
}

/** What the files of this room share. */
export interface MoveParts extends MoveSurroundings {
  readonly exchange: MoveExchange;
  readonly links: FleetLinks;
  readonly ledger: DiskLedger;
  readonly board: MoveBoard;
}

/** Does `work` with a mover that lasts as long. */
export async function withMover<Result>(
  parts: MoveSurroundings,
  guest: GuestId,
  work: (mover: GuestMover) => Promise<Result>,
): Promise<Result> {
  const mover = await parts.openMover(guest);
  try {
    return await work(mover);
  } finally {
    await mover.close();
  }
}
