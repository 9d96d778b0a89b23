import { holdAgainst, refuseHeld } from "@berth/fleet/membership/holds";
import * as z from "zod";
import { operatorCalls } from "../../migration/calls.ts";
import { requireDestination, requireOwnedHere, requireOwner } from "../guest-checks.ts";
import { requireReachable } from "../host-checks.ts";
import { name, operation } from "../operation.ts";

export const move = operation({
  schema: operatorCalls.start[0].extend({ kind: z.literal("move") }),
  access: "remote",
  describe: ({ moves }) => `move ${moves.map(({ guest, to }) => (to ? `${guest} to ${to}` : guest)).join(", ")}`,
  validate({ kind, moves, drain }, { snapshot, host }) {
    for (const { guest, to, boots } of moves) {
      refuseHeld(holdAgainst({ kind, guest, to: to ?? host, boots }, host, snapshot.claims));
      // Ownership is not required for a drain, which must not fail because one guest has left since it was planned.
      if (host === snapshot.self && !drain) requireOwnedHere(guest, to, snapshot);
    }
    return { steps: [] };
  },
  migration: { call: "startMoves", execute: (command, requests) => requests.start(command) },
});

export const cancelMove = operation({
  schema: operatorCalls.cancel[0].extend({ kind: z.literal("cancel-move") }),
  access: "remote",
  describe: ({ guest }) => `cancel the move of ${guest}`,
  target: requireOwner,
  validate({ guest }, { snapshot, host }) {
    requireReachable(host, snapshot);
    if (host === snapshot.self) requireOwnedHere(guest, undefined, snapshot);
    return { steps: [] };
  },
  migration: { call: "cancelMove", execute: ({ guest }, requests) => requests.cancel(guest) },
});

/** The check that precedes the owner's migration plan. That plan queries the hypervisors and reports any hold. */
export const planMove = operation({
  schema: z.strictObject({ kind: z.literal("plan-move"), guest: name, to: name.optional() }),
  access: "dry-run",
  describe: ({ guest, to }) => `move ${guest}${to === undefined ? "" : ` to ${to}`}`,
  target: requireOwner,
  validate({ guest, to }, { snapshot, host }) {
    requireReachable(host, snapshot);
    if (to !== undefined) requireDestination(guest, host, to, snapshot, "move");
    return { steps: [] };
  },
});
