import { guestHold } from "@berth/fleet/membership/holds";
import * as z from "zod";
import { failoverOf } from "../../status/views/failover.ts";
import { blockedText, isBlocked } from "../../status/views/failover-text.ts";
import { guestsOwnedBy, whyStranded } from "../guest-checks.ts";
import { isForWitness, quorumLossWithout, refusal, requireHost, requireNotHeld } from "../host-checks.ts";
import { migrationOptions, operation } from "../operation.ts";

export const drain = operation({
  schema: z.strictObject({
    kind: z.literal("drain"),
    // Each option disables one of the strict checks.
    allow_stranded: z.boolean().optional(),
    skip_held: z.boolean().optional(),
    /** Also plans and starts the migrations; see `workflows.ts`. `boot_after` is in seconds. */
    migrate: z.strictObject({ ...migrationOptions, boot_after: z.number().nonnegative().optional() }).optional(),
  }),
  response: ["unchanged", "guests", "quorum_loss", "moves"],
  access: "remote",
  describe: () => "drain",
  validate({ kind, allow_stranded, skip_held, migrate }, context) {
    const { snapshot, host, strict } = context;
    const loss = snapshot.members.members.length > 1 ? quorumLossWithout(host, snapshot) : undefined;
    const warning = loss !== undefined && { quorum_loss: loss };
    if (isForWitness(context)) return { steps: [], unchanged: true, ...warning };
    const owned = guestsOwnedBy(host, snapshot);
    if (strict)
      requireNotHeld(snapshot, [`host/${host}`, ...(skip_held ? [] : owned.map(({ guest }) => `guest/${guest}`))]);
    const leaving = owned.filter(({ guest }) => guestHold(snapshot.claims, guest) === undefined);
    if (strict && !allow_stranded && requireHost(host, snapshot).isReachable) {
      const staying = new Map(
        migrate?.confirmed?.filter(({ how }) => how === "stay").map((move) => [move.guest, move]),
      );
      const stranded = leaving.filter((known) => {
        if (staying.has(known.guest)) return true;
        // Skip guests that only other hosts' policies name: they may have a destination that this host cannot see.
        if (known.promise === undefined && known.view === undefined) return false;
        return whyStranded(known, host, snapshot, "drain") !== undefined;
      });
      const names = stranded.map(({ guest }) => guest).join(", ");
      const [blocked] = stranded.flatMap((known) => {
        const failover = failoverOf(known, snapshot);
        if (isBlocked(failover)) return ` (${known.guest} ${blockedText(failover)})`;
        const reason = staying.get(known.guest)?.reason;
        return reason ? ` (${known.guest}: ${reason})` : [];
      });
      if (stranded.length > 0)
        throw refusal(
          `no other host would take ${names}: draining ${host} would leave ${stranded.length === 1 ? "it" : "them"} off${blocked ?? ""}`,
          "`berth explain GUEST --on HOST` shows why; --anyway drains regardless.",
        );
    }
    return { steps: [{ kind }], guests: leaving.map(({ guest }) => guest), ...warning };
  },
});

export const undrain = operation({
  schema: z.strictObject({ kind: z.literal("undrain") }),
  response: ["unchanged"],
  access: "remote",
  describe: () => "undrain",
  validate: ({ kind }, context) => (isForWitness(context) ? { steps: [], unchanged: true } : { steps: [{ kind }] }),
});
