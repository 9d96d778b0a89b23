/**
 * The five phases of migration: `begin`, `perform` and `confirm` on the source, and `prepare` and `finish` on the
 * destination. Each phase returns a cookie for the next. The caller carries the cookies, so the two daemons need no
 * connection to each other. Procedure numbers are from libvirt's `src/remote/remote_protocol.x`.
 */
import {
  bit,
  type Codec,
  flags,
  intBoolean,
  mapped,
  nothing,
  nullable,
  struct,
  text,
  uint64,
  type Value,
} from "./codec.ts";
import { repeatedParameters, type TypedValue } from "./domain-stats.ts";
import { domainHandle as domain, withoutFlags } from "./handle.ts";
import { procedure } from "./procedure.ts";

/** libvirt's `virDomainMigrateFlags`. */
const migrationFlags = flags({
  live: bit(0),
  peerToPeer: bit(1),
  persistDestination: bit(3),
  undefineSource: bit(4),
  paused: bit(5),
  copyDisks: bit(6),
  copyTopImages: bit(7),
  changeProtection: bit(8),
  unsafe: bit(9),
  abortOnError: bit(12),
  autoConverge: bit(13),
  postCopy: bit(15),
  parallel: bit(17),
  synchronousWrites: bit(18),
});

/** Flags of a migration. All of its phases must get the same flags. */
export type MigrationFlags = Value<typeof migrationFlags>;

/** Uses libvirt's names, such as `migrate_uri` and `bandwidth` (MiB/s). `migrate_disks` is repeated for each disk. */
export type MigrationParameters = readonly (readonly [name: string, value: TypedValue])[];

/** A migration cookie: NUL-terminated XML, or zero bytes if empty. */
const cookie: Codec<string> = mapped<string, string>(
  {
    bytesMinimum: 4,
    encode: (writer, hex) => {
      writer.uint32(hex.length / 2);
      writer.fixedHex(hex.padEnd(2 * padded(hex.length / 2), "0"), padded(hex.length / 2));
    },
    decode: (reader) => {
      const length = reader.count(cookieBytesMaximum, 1);
      return reader.fixedHex(padded(length)).slice(0, 2 * length);
    },
  },
  (xml) => (xml === "" ? "" : Buffer.from(`${xml}\0`).toString("hex")),
  (hex) => Buffer.from(hex, "hex").subarray(0, -1).toString(),
);

/** libvirt's `REMOTE_MIGRATE_COOKIE_MAX`. */
const cookieBytesMaximum = 4 << 20;

function padded(length: number): number {
  return 4 * Math.ceil(length / 4);
}

export const migrationProcedures = {
  /** With `changeProtection`, locks the domain against changes until `confirm` or the end of this connection. */
  begin: procedure(
    "DOMAIN_MIGRATE_BEGIN3_PARAMS",
    302,
    [domain, repeatedParameters, migrationFlags],
    struct({ cookie, xml: text }),
  ),
  /** Starts the process that receives the domain. Before `finish`, it is killed if this connection ends. */
  prepare: procedure(
    "DOMAIN_MIGRATE_PREPARE3_PARAMS",
    303,
    [repeatedParameters, cookie, migrationFlags],
    struct({ cookie, uri: nullable(text) }),
  ),
  /**
   * Transfers disks and memory, and leaves the source domain paused. With `peerToPeer` and the destination's URI, runs
   * the whole migration.
   */
  perform: procedure(
    "DOMAIN_MIGRATE_PERFORM3_PARAMS",
    305,
    [domain, nullable(text), repeatedParameters, cookie, migrationFlags],
    cookie,
  ),
  /** Waits for the transfer, and resumes the domain unless `paused` is set. A true last argument cancels instead. */
  finish: procedure(
    "DOMAIN_MIGRATE_FINISH3_PARAMS",
    306,
    [repeatedParameters, cookie, migrationFlags, intBoolean],
    struct({ domain, cookie }),
  ),
  /** Terminates the source's process. A true last argument cancels the migration and resumes the source instead. */
  confirm: procedure(
    "DOMAIN_MIGRATE_CONFIRM3_PARAMS",
    307,
    [domain, repeatedParameters, cookie, migrationFlags, intBoolean],
    nothing,
  ),
  /** Sets how long the domain may be paused while its last memory pages are transferred. */
  setMaxDowntimeMs: procedure("DOMAIN_MIGRATE_SET_MAX_DOWNTIME", 166, [domain, withoutFlags(uint64)], nothing),
  /**
   * Switches a `postCopy` migration to post-copy: the source stops permanently, and the destination runs while it
   * fetches the remaining memory.
   */
  startPostCopy: procedure("DOMAIN_MIGRATE_START_POST_COPY", 364, [withoutFlags(domain)], nothing),
} as const;
