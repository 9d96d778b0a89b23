import { movesLive, openGuestMover } from "@berth/drivers/open-guest-mover";
import { type GuestPromise, isManagedType } from "@berth/model";
import { type BerthConfig, uriOf } from "@berth/runtime/config/berth-config";
import type { HostGuests } from "../guests/host-guests.ts";
import type { OwnStarts } from "../guests/own-starts.ts";
import { Moves } from "../move/moves.ts";
import type { AgentComponents } from "./agent-components.ts";
import type { PolicyDesk } from "./policy-desk.ts";
import type { ProtocolLoop } from "./protocol-loop.ts";

interface Works {
  readonly loop: ProtocolLoop;
  readonly policy: PolicyDesk;
  readonly guests: HostGuests;
  readonly ownStarts: OwnStarts;
}

/** Whether the hypervisor of this promise moves guests while they run. */
export function isMovable(promise: GuestPromise | undefined, config: BerthConfig): boolean {
  return promise !== undefined && !isManagedType(promise.type) && movesLive(uriOf(promise.type, config) ?? "");
}

/** Joins live moves to the rest of the agent. */
export function hostMoves(components: AgentComponents, { loop, policy, guests, ownStarts }: Works): Moves {
  const { config, agent, home, machine, clock, journal, network, key } = components;
  return new Moves(
    {
      ...{ self: home.self, stateDir: config.stateDir, agent, clock, machine },
      tell: (event) => loop.handle(event),
      note: (note) => journal.write(note),
      promiseOf: (guest) => policy.promises.get(guest),
      domainOf: (guest) => guests.domains.get(guest),
      isMovable: (guest) => isMovable(policy.promises.get(guest), config),
      isQuorum: (guest) => policy.modeOf(guest) === "quorum",
      openMover: async (guest) => openGuestMover(await guests.hypervisorOf(guest), guest, agent.runDir),
      ownStart: (guest, start) => ownStarts.during(guest, start),
    },
    { network, key: key.signer, listen: agent.listen.length > 0 ? agent.listen : home.listen },
  );
}
