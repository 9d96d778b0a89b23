import type { StateRecord } from "@berth/records/state-record";
import { z } from "zod";
import { maxNoticeLength } from "../notice-length.ts";
import { count, counter, guestId, id } from "./common-schema.ts";

const path = z.string().max(4_096);
const paths = z.array(path).max(count);
const long = z.string().max(maxNoticeLength);
const fingerprint = { shared: z.boolean(), ids: paths, inode: z.string().max(32).exactOptional() };

export const stateVersionShape = { epoch: counter, serial: counter, host: z.string().max(128) };

const disk = z.strictObject({
  ...fingerprint,
  target: z.string().max(128),
  source: z.strictObject({ type: id, place: path, protocol: id.exactOptional(), servers: paths }),
  backing: paths,
});

const firmware = z.strictObject({
  ...fingerprint,
  kind: z.enum(["nvram", "tpm"]),
  path: path.startsWith("/"),
  isDirectory: z.boolean(),
  files: z.record(z.string().regex(/^[^./][^/]{0,254}$/), long).exactOptional(),
});

const replicas = z.strictObject({
  resource: z.string().max(256),
  config: counter,
  only: id.exactOptional(),
  stale: id.exactOptional(),
  isUnverified: z.literal(true).exactOptional(),
});

export const stateRecordSchema: z.ZodType<StateRecord> = z.strictObject({
  ...stateVersionShape,
  guest: guestId,
  uuid: z.string().max(64),
  xml: long,
  policy: z.strictObject({ stated: long, applied: long.exactOptional() }).exactOptional(),
  disks: z.array(disk).max(count),
  firmware: z.array(firmware).max(8),
  addresses: z
    .array(z.union([z.ipv4(), z.ipv6()]))
    .max(64)
    .exactOptional(),
  replicas: z.array(replicas).max(count).exactOptional(),
});

export const localStateSchema = z.object({
  guest: guestId,
  uuid: z.string().max(64),
  disks: z.array(z.object({ ...disk.shape, source: z.object(disk.shape.source.shape) })).max(count),
  digest: z.string().max(128).exactOptional(),
});
