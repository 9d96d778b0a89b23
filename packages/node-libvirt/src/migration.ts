/**
 * Migration in its five phases: `begin`, `perform` and `confirm` at the source, `prepare` and `finish` at the destination. Each hands the next a
 * cookie. Whoever calls them carries the cookies, so the two daemons need not reach each other. Numbers: libvirt's `src/remote/remote_protocol.x`.
 */
import { bit, type Codec, flags, mapped, nothing, nullable, struct, text, truth, uint64, type Value } from "./codec.ts";
import { repeatedParameters, type TypedValue } from "./domain-stats.ts";
import { domainHandle as domain, withoutFlags } from "./handle.ts";
import { procedure } from "./procedure.ts";

/** virDomainMigrateFlags */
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

/** Every phase of one migration gets the same. */
export type MigrationFlags = Value<typeof migrationFlags>;

/** By libvirt's names, such as `migrate_uri` and `bandwidth` (MiB/s). `migrate_disks` stands once for each disk. */
export type MigrationParameters = readonly (readonly [name: string, value: TypedValue])[];

/** XML that ends with a zero byte, or no byte at all. */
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

/** REMOTE_MIGRATE_COOKIE_MAX */
const cookieBytesMaximum = 4 << 20;

function padded(length: number): number {
  return 4 * Math.ceil(length / 4);
}

/** The methods of `connection.migration`. */
export const migrationProcedures = {
  /** Checks that the domain can migrate. With `changeProtection` it is held until `confirm`, or until this connection ends. */
  begin: procedure(
    "DOMAIN_MIGRATE_BEGIN3_PARAMS",
    302,
    [domain, repeatedParameters, migrationFlags],
    struct({ cookie, xml: text }),
  ),
  /** Starts the process that waits for the domain. Until `finish` it ends with this connection. */
  prepare: procedure(
    "DOMAIN_MIGRATE_PREPARE3_PARAMS",
    303,
    [repeatedParameters, cookie, migrationFlags],
    struct({ cookie, uri: nullable(text) }),
  ),
  /** Sends disks and memory, and leaves the domain paused. With `peerToPeer` and the destination's URI it is the whole migration. */
  perform: procedure(
    "DOMAIN_MIGRATE_PERFORM3_PARAMS",
    305,
    [domain, nullable(text), repeatedParameters, cookie, migrationFlags],
    cookie,
  ),
  /** Waits until all has arrived, and resumes the domain unless `paused`. The last argument cancels. */
  finish: procedure(
    "DOMAIN_MIGRATE_FINISH3_PARAMS",
    306,
    [repeatedParameters, cookie, migrationFlags, truth],
    struct({ domain, cookie }),
  ),
  /** Ends the source's process; where the last argument cancels, resumes it instead. */
  confirm: procedure(
    "DOMAIN_MIGRATE_CONFIRM3_PARAMS",
    307,
    [domain, repeatedParameters, cookie, migrationFlags, truth],
    nothing,
  ),
  /** How long the domain may stand still for the last of its memory. */
  setMaxDowntimeMs: procedure("DOMAIN_MIGRATE_SET_MAX_DOWNTIME", 166, [domain, withoutFlags(uint64)], nothing),
  /** Of a migration with `postCopy`: the source stops for good, and the destination fetches the rest while it runs. */
  startPostCopy: procedure("DOMAIN_MIGRATE_START_POST_COPY", 364, [withoutFlags(domain)], nothing),
} as const;
