/** Secrets, without their values. Numbers: libvirt's `src/remote/remote_protocol.x`. */
import { bit, enumeration, struct, text, uuid, type Value } from "./codec.ts";
import { listed, listFilter } from "./handle.ts";
import { procedure } from "./procedure.ts";

/** remote_nonnull_secret */
const secret = struct({
  uuid,
  usageType: enumeration(["none", "volume", "ceph", "iscsi", "tls", "vtpm", "unknown"], "unknown"),
  usageId: text,
});

export type Secret = Value<typeof secret>;

/** The methods of `connection.secrets`. */
export const secretProcedures = {
  list: procedure(
    "CONNECT_LIST_ALL_SECRETS",
    287,
    [listFilter({ ephemeral: bit(0), noEphemeral: bit(1), private: bit(2), noPrivate: bit(3) })],
    listed(secret),
  ),
} as const;
