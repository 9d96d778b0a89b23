/** Checkpoints, on which incremental backups are based. Numbers: libvirt's `src/remote/remote_protocol.x`. */
import { bit, flags, nothing, struct, text, type Value } from "./codec.ts";
import { domainHandle as domain, listed, listFilter } from "./handle.ts";
import { procedure } from "./procedure.ts";

/** remote_nonnull_domain_checkpoint */
const checkpoint = struct({ name: text, domain });

export type Checkpoint = Value<typeof checkpoint>;

/** The methods of `connection.checkpoints`. */
export const checkpointProcedures = {
  /** With `topological`, parents come before their children. */
  list: procedure(
    "DOMAIN_LIST_ALL_CHECKPOINTS",
    413,
    [domain, listFilter({ roots: bit(0), topological: bit(1), leaves: bit(2), noLeaves: bit(3) })],
    listed(checkpoint),
  ),
  /** `redefine` restores only the metadata of an earlier checkpoint; with `validate` its bitmaps must be intact. */
  create: procedure(
    "DOMAIN_CHECKPOINT_CREATE_XML",
    411,
    [domain, text, flags({ redefine: bit(0), quiesce: bit(1), validate: bit(2) })],
    checkpoint,
  ),
  xml: procedure(
    "DOMAIN_CHECKPOINT_GET_XML_DESC",
    412,
    [checkpoint, flags({ secure: bit(0), noDomain: bit(1), size: bit(2) })],
    text,
  ),
  /** `metadataOnly` leaves the bitmaps in the images, and works on a domain that is off. */
  delete: procedure(
    "DOMAIN_CHECKPOINT_DELETE",
    417,
    [checkpoint, flags({ children: bit(0), metadataOnly: bit(1), childrenOnly: bit(2) })],
    nothing,
  ),
} as const;
