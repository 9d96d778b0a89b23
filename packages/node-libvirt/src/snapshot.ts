/** Snapshot procedures. Procedure numbers are from libvirt's `src/remote/remote_protocol.x`. */
import { bit, flags, int32, nothing, struct, text } from "./codec.ts";
import { domainHandle as domain, listed, listFilter } from "./handle.ts";
import { procedure } from "./procedure.ts";

/** libvirt's `remote_nonnull_domain_snapshot`. */
const snapshot = struct({ name: text, domain });

export const snapshotProcedures = {
  /** Lists a domain's snapshots. With `topological`, parents come before their children. */
  list: procedure("DOMAIN_LIST_ALL_SNAPSHOTS", 274, [domain, listFilter({ topological: bit(10) })], listed(snapshot)),
  /** `redefine` only restores the metadata of an earlier snapshot, and `current` then makes it the current one. */
  create: procedure(
    "DOMAIN_SNAPSHOT_CREATE_XML",
    185,
    [
      domain,
      text,
      flags({
        redefine: bit(0),
        current: bit(1),
        noMetadata: bit(2),
        diskOnly: bit(4),
        reuseExternal: bit(5),
        atomic: bit(7),
      }),
    ],
    snapshot,
  ),
  xml: procedure("DOMAIN_SNAPSHOT_GET_XML_DESC", 186, [snapshot, flags({ secure: bit(0) })], text),
  /** Returns 1 for the current snapshot, and 0 for any other. */
  isCurrent: procedure("DOMAIN_SNAPSHOT_IS_CURRENT", 271, [snapshot, flags({})], int32),
  revert: procedure("DOMAIN_REVERT_TO_SNAPSHOT", 192, [snapshot, flags({ running: bit(0), paused: bit(1) })], nothing),
  /** Deletes a snapshot. `metadataOnly` leaves its data in the images. */
  delete: procedure("DOMAIN_SNAPSHOT_DELETE", 193, [snapshot, flags({ metadataOnly: bit(1) })], nothing),
} as const;
