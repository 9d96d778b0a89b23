/**
 * Earlier releases reject a record with an unknown field, but store and forward a comment at the end of its definition.
 * A record's extension is therefore such a comment on disk and on the wire, and is complete whichever host relayed it.
 */
import type { StateVersion } from "@berth/claims";
import type { RecordExtension } from "@berth/records/record-extension";
import type { StateRecord } from "@berth/records/state-record";
import { z } from "zod";

/** The number is the format's version. */
const [opening, closing] = ["<!--berth-state 1 ", "-->"];

const text = z.string();
const texts = z.array(text);
const flag = z.literal(true).exactOptional();
const identified = z.object({ path: text, shared: z.boolean(), ids: texts, inode: text.exactOptional() });
const base = identified.extend({
  stamp: z.object({ bytes: z.number(), modifiedMs: z.number() }).exactOptional(),
  isWritten: flag,
  digest: text.exactOptional(),
});
const displaced = z.object({
  id: text.exactOptional(),
  version: z.object({ epoch: z.int(), serial: z.int() }).exactOptional(),
  isShared: flag,
  wasUsed: flag,
  uuid: text,
  host: text,
  disks: texts,
  earlierDisks: texts,
  hasStatedDisks: z.boolean(),
  firmware: texts,
  intactOn: z.enum(["any host", "its host", "no host"]),
});
const size = z.object({
  format: z.enum(["raw", "qcow2"]),
  virtualBytes: z.number(),
  fileBytes: z.number(),
  stoppedMs: z.number().exactOptional(),
  isShort: flag,
});
const latestImage = z.object({ latest: text, writtenMs: z.number().exactOptional(), hasSnapshot: flag });

const extensionSchema: z.ZodType<RecordExtension & { readonly sizesOf?: string }> = z.looseObject({
  id: text.exactOptional(),
  wasRemoved: flag,
  wasRewritten: flag,
  deletedId: text.exactOptional(),
  isReturning: flag,
  mounts: z.record(text, text).exactOptional(),
  bases: z.array(base).exactOptional(),
  sizes: z.record(text, size).exactOptional(),
  sizesOf: text.exactOptional(),
  shares: z.array(identified.extend({ mount: text.exactOptional() })).exactOptional(),
  unopened: texts.exactOptional(),
  detached: texts.exactOptional(),
  formerDisks: texts.exactOptional(),
  formerBases: z.record(text, texts).exactOptional(),
  diskVersions: z
    .record(
      text,
      latestImage.extend({ is: z.enum(["copy", "stated", "left"]), others: z.array(latestImage).exactOptional() }),
    )
    .exactOptional(),
  switching: z
    .array(z.object({ target: text, from: text.exactOptional(), to: text.exactOptional(), isDone: flag }))
    .exactOptional(),
  isCommitting: flag,
  retired: z.array(z.object({ path: text, modifiedMs: z.number(), bytes: z.number().exactOptional() })).exactOptional(),
  backupFiles: texts.exactOptional(),
  history: z.object({ packed: text, revertsTo: texts }).exactOptional(),
  isHistoryDetached: flag,
  off: z.enum(["stopped", "removed", "wanted", "deleted"]).exactOptional(),
  unchecked: texts.exactOptional(),
  formerUuids: texts.exactOptional(),
  displaced: z.array(displaced).exactOptional(),
  lastRestore: z
    .object({
      job: text,
      disks: z.record(text, text),
      former: z.object({ host: text, places: texts, wasUsed: flag }).exactOptional(),
      spare: z.object({ backup: text, series: text, modifiedMs: z.record(text, z.number()) }).exactOptional(),
    })
    .exactOptional(),
  formerNames: texts.exactOptional(),
  renamedFrom: text.exactOptional(),
  keptMs: z.record(text, z.number()).exactOptional(),
  deletedEpoch: z.int().exactOptional(),
});

/**
 * Release 0.5.0 copies the parts that it does not know into its own records, where sizes would outlast the shrinking of
 * a disk, and `switching` its job. So `sizesOf` names the one version of the record for which both are valid.
 */
const versionOf = ({ epoch, serial, host }: StateVersion) => `${epoch}.${serial}.${host}`;

export function encodeRecord<Record extends StateRecord>({ extension, ...record }: Record) {
  if (extension === undefined) return record;
  const parts = { ...extension, ...((extension.sizes ?? extension.switching) && { sizesOf: versionOf(record) }) };
  // A comment may not contain two hyphens in a row, and a quoted element must not look like one of the definition.
  const json = JSON.stringify(parts).replaceAll("--", "\\u002d\\u002d").replaceAll("<", "\\u003c");
  return { ...record, xml: record.xml + opening + json + closing };
}

/** A comment that is not a valid extension stays a comment. */
export function decodeRecord<Record extends StateRecord>(record: Record): Record {
  const at = record.xml.endsWith(closing) ? record.xml.lastIndexOf(opening) : -1;
  if (at < 0) return record;
  try {
    const json = record.xml.slice(at + opening.length, -closing.length);
    const { sizes, switching, sizesOf, ...others } = extensionSchema.parse(JSON.parse(json));
    const extension =
      sizesOf === versionOf(record) ? { ...others, ...(sizes && { sizes }), ...(switching && { switching }) } : others;
    return { ...record, xml: record.xml.slice(0, at), extension };
  } catch {
    return record;
  }
}
