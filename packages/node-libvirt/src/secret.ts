/** Secret procedures. Procedure numbers are from libvirt's `src/remote/remote_protocol.x`. */
import { bit, enumeration, flags, nothing, opaque, struct, text, uuid, type Value } from "./codec.ts";
import { listed, listFilter } from "./handle.ts";
import { procedure } from "./procedure.ts";

/** libvirt's `remote_nonnull_secret`. */
const secret = struct({
  uuid,
  usageType: enumeration(["none", "volume", "ceph", "iscsi", "tls", "vtpm", "unknown"], "unknown"),
  usageId: text,
});

export type Secret = Value<typeof secret>;

/** libvirt's `REMOTE_SECRET_VALUE_MAX`. */
const valueBytesMaximum = 65_536;

export const secretProcedures = {
  list: procedure(
    "CONNECT_LIST_ALL_SECRETS",
    287,
    [listFilter({ ephemeral: bit(0), noEphemeral: bit(1), private: bit(2), noPrivate: bit(3) })],
    listed(secret),
  ),
  define: procedure("SECRET_DEFINE_XML", 142, [text, flags({})], secret),
  setValue: procedure("SECRET_SET_VALUE", 144, [secret, opaque(valueBytesMaximum), flags({})], nothing),
  /** Returns a secret's value. libvirt rejects the call for a private secret, and on a read-only connection. */
  value: procedure("SECRET_GET_VALUE", 145, [secret, flags({})], opaque(valueBytesMaximum)),
} as const;
