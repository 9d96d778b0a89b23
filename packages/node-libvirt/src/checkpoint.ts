/** Checkpoints are the basis of incremental backups. Source: libvirt `src/remote/remote_protocol.x`. */
import { bit, flags, nothing, struct, text, type Value } from "./codec.ts";
import { domainHandle as domain, listed, listFilter } from "./handle.ts";
import { procedure } from "./procedure.ts";

/** libvirt's `remote_nonnull_domain_checkpoint`. */
const checkpoint = struct({ name: text, domain });

export type Checkpoint = Value<typeof checkpoint>;

export const checkpointProcedures = {
  /** Lists a domain's checkpoints. With `topological`, parents come before their children. */
  list: procedure(
    "DOMAIN_LIST_ALL_CHECKPOINTS",
    413,
    [domain, listFilter({ roots: bit(0), topological: bit(1), leaves: bit(2), noLeaves: bit(3) })],
    listed(checkpoint),
  ),
  /** `redefine` only restores the metadata of an earlier checkpoint, and `validate` then requires intact bitmaps. */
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
  /** Deletes a checkpoint. `metadataOnly` leaves the bitmaps in the images, and also works on an inactive domain. */
  delete: procedure(
    "DOMAIN_CHECKPOINT_DELETE",
    417,
    [checkpoint, flags({ children: bit(0), metadataOnly: bit(1), childrenOnly: bit(2) })],
    nothing,
  ),
} as const;
