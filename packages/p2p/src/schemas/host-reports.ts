/**
 * The reports that each host replicates to its peers. A row of {@link hostReports} yields the notice's type, schema and
 * feature, and its field in the agent's snapshot. Kinds and field names are the wire format and cannot be renamed.
 */
import { z } from "zod";
import { count, counter, guestId, holdSubject, hostId, id, text } from "./common-schema.ts";
import { localStateSchema } from "./state-record-schema.ts";

export interface ReportDeclaration {
  readonly shape: z.ZodRawShape;
  /** The feature of the peers that accept the report. @default its kind */
  readonly feature?: string;
  /** Released versions reject unknown fields, so a new field needs a feature and `noticeFor`. Not for new reports. */
  readonly isStrict?: true;
  /** Observers neither send nor receive the report. */
  readonly isMembersOnly?: true;
  /** The field of the agent's snapshot that has each host's report. */
  readonly snapshot?: string;
  /** How often the agent checks for a change: each second, or less often in a large fleet. Absent if custom. */
  readonly publish?: "urgent" | "throttled";
}

const facts = z.strictObject({
  release: id,
  /** Digest of the policy in force, in hexadecimal. Empty if no valid policy was ever loaded. */
  policyDigest: z.string().max(128),
  /** Why the newest policy is not in force. */
  policyProblem: text.exactOptional(),
  configNumber: counter,
  profile: id,
  /** Why guarantees are weakened on this host, such as an unresponsive dead-man. */
  degraded: z.array(text).max(64),
  cpus: z.number().nonnegative(),
  memoryKib: z.number().nonnegative(),
  hypervisors: z.array(z.strictObject({ type: id, reachable: z.boolean() })).max(16),
  /** The sender's wall clock. It is used to show clock skew, never to compare deadlines. */
  wallClockMs: z.number(),
  /** The sender's row of the reachability matrix. `heardAgeMs` is the time since the last frame from that host. */
  hears: z
    .array(z.strictObject({ host: hostId, up: z.boolean(), heardAgeMs: z.number().nonnegative().exactOptional() }))
    .max(count),
});

/** A store's `RecordStore.diskId` and its commit index, which never decreases. */
export const storePosition = z.strictObject({ id, commit: counter });
const guestReasons = z.array(z.strictObject({ guest: guestId, why: text })).max(count);
const kib = z.number().nonnegative();
const condition = z.strictObject({ guest: guestId, condition: z.enum(["crashing", "crashed", "io-error"]), why: text });
const obstacle = z.strictObject({
  guest: guestId,
  why: text,
  kind: z.enum(["local-data", "unknown", "unchecked"]).exactOptional(),
  lacksLocalData: z.literal(true).exactOptional(),
});
const storeReport = z.strictObject({
  store: text,
  is: z.enum(["responds", "hangs", "lacks", "unknown"]),
  why: text.exactOptional(),
  forMs: z.number().nonnegative(),
  ageMs: z.number().nonnegative(),
});
const storeStamp = z.strictObject({
  version: z.literal(1),
  sentMs: z.number(),
  echoes: z.array(z.strictObject({ host: hostId, sentMs: z.number(), agoMs: z.number().nonnegative() })).max(count),
});
const guestNetwork = z.strictObject({
  guest: guestId,
  addresses: z.array(z.string().regex(/^[\d.:a-f]{2,45}$/)).max(64),
  /** Set if the guest's bridge has no working uplink. Names the bridge and its NICs. */
  deadUplink: text.exactOptional(),
});
const replica = z.strictObject({
  guest: guestId,
  resource: text,
  /** `unknown`: the state cannot be read, and `summary` says why. */
  role: z.enum(["primary", "secondary", "unknown"]),
  /** Whether the replicas are connected and both up to date. */
  isInSync: z.boolean(),
  isSuspended: z.boolean().exactOptional(),
  summary: text,
  resyncPercent: z.number().min(0).max(100).exactOptional(),
  /** Why Berth leaves the resource to its operator. */
  unmanaged: text.exactOptional(),
});

const guestBackups = z.object({
  guest: guestId,
  /** When its last good backup was made, and since when backups are expected. */
  lastMs: z.number().exactOptional(),
  sinceMs: z.number(),
  /** Why it gets no backup. */
  excluded: text.exactOptional(),
  /** Why the last attempt has failed. */
  problem: text.exactOptional(),
  damage: text.exactOptional(),
  /** A good backup was made after the damage was found. */
  isReplaced: z.literal(true).exactOptional(),
  leftOut: text.exactOptional(),
});

export const savedStopSchema = z.object({ serial: counter, by: text, untilMs: counter.exactOptional() });
const earlierGuest = z.object({
  guest: guestId,
  record: z.object({ epoch: counter, serial: counter, writtenMs: z.number() }).exactOptional(),
  isDisputed: z.literal(true).exactOptional(),
  definedOn: z.array(hostId).max(count).exactOptional(),
  stop: savedStopSchema.exactOptional(),
  hasRun: z.literal(true).exactOptional(),
});
/** `records/src/rebuild/rebuild.ts` explains the fields. */
export const rebuildShape = {
  epoch: counter,
  reported: z.array(hostId).max(count),
  isComplete: z.boolean(),
  hasStops: z.boolean(),
  guests: z.array(earlierGuest),
};

export const hostReports = {
  /** Used for status output only, never for a decision about ownership. */
  facts: { feature: "notices", isStrict: true, shape: { facts } },
  troubles: {
    isStrict: true,
    shape: {
      disk: storePosition,
      host: z.array(text).max(64),
      /** The code of each problem in `host`. */
      hostCodes: z.array(id).max(64).exactOptional(),
      guests: guestReasons,
      /** Changes that take effect at a running guest's next start. */
      pending: z
        .array(z.strictObject({ name: guestId, what: text, why: text, tag: id }))
        .max(count)
        .exactOptional(),
      signs: z.boolean().exactOptional(),
      /** Guests that are in a crash loop, are preserved after a crash, or are paused on an I/O error. */
      ailing: z.array(condition).max(count).exactOptional(),
      /** Guests for which no other host has enough free memory: their number, and the largest of them. */
      roomless: z.strictObject({ guests: counter, largest: guestId, largestKib: kib }).exactOptional(),
      overbooked: z.strictObject({ promisedKib: kib, capacityKib: kib }).exactOptional(),
    },
  },
  /** A promise's `name` is prefixed with its kind, as in `network/default`. */
  "failed-promises": {
    isStrict: true,
    snapshot: "failedPromises",
    publish: "throttled",
    shape: {
      promises: z.array(z.strictObject({ name: text, outcome: z.enum(["failed", "denied"]), reason: text })).max(count),
    },
  },
  /** Guests whose state the sender's hypervisor cannot determine. Adverts cannot express that state. */
  "unknown-guests": { isStrict: true, snapshot: "unknownGuests", publish: "urgent", shape: { guests: guestReasons } },
  /** The sender's guests whose guest agent is silent. One that `isHung` also uses neither its disks nor its network. */
  "silent-guests": {
    snapshot: "silentGuests",
    publish: "throttled",
    shape: { version: z.literal(1), guests: z.array(z.object({ guest: guestId, isHung: z.boolean() })).max(count) },
  },
  /** Whether the sender has been drained for longer than a maintenance takes. */
  drain: { snapshot: "drains", publish: "throttled", shape: { version: z.literal(1), isLong: z.boolean() } },
  /** The holds in force on a host, and whether its lease has been extended to match them. `berth hold` waits for it. */
  holds: {
    isStrict: true,
    snapshot: "holdWords",
    publish: "urgent",
    shape: {
      orders: z.array(z.strictObject({ subject: holdSubject, serial: counter })).max(count),
      isSettled: z.boolean(),
    },
  },
  /** Sent by each host whose dead-man runs. `timeoutMs` is absent where the kernel does not report it. */
  watchdog: {
    feature: "profiles",
    isStrict: true,
    snapshot: "watchdogs",
    publish: "urgent",
    shape: {
      state: z.enum(["fed", "stopped", "failed", "absent"]),
      timeoutMs: z.number().nonnegative().exactOptional(),
    },
  },
  /** Guests that policy allows on the sender, but that the sender could not start. */
  readiness: { isStrict: true, snapshot: "readiness", shape: { obstacles: z.array(obstacle).max(16 * count) } },
  /** The results of the sender's storage probes, and its guests that have lost their store. */
  stores: {
    isStrict: true,
    snapshot: "stores",
    shape: { stores: z.array(storeReport).max(count), stamp: storeStamp.exactOptional(), guests: guestReasons },
  },
  /** The sender's own replicas of mirrored resources. For status output only. */
  replication: { isStrict: true, snapshot: "replication", shape: { replicas: z.array(replica).max(count) } },
  "guest-networks": {
    isStrict: true,
    snapshot: "guestNetworks",
    shape: { guests: z.array(guestNetwork).max(16 * count) },
  },
  /** What placement should know beyond readiness. */
  drawbacks: {
    shape: {
      version: z.literal(1),
      /** The sender's recent failed starts, and its failed migrations to other hosts. `weight` counts them. */
      failures: z.array(z.object({ guest: guestId, host: hostId, why: text, weight: counter })).max(count),
      /** The network devices with an uplink that the sender's guests are connected to. */
      uses: z.array(z.object({ guest: guestId, device: id })).max(count),
      /** The devices of any host's `uses` that have no working uplink on the sender. */
      unlinked: z.array(z.object({ device: id, why: text })).max(count),
    },
  },
  /** Commands for hosts that were unreachable. Of two for the same host and subject, the higher `serial` counts. */
  "stored-orders": {
    isMembersOnly: true,
    shape: {
      version: z.literal(1),
      orders: z
        .array(
          z.object({
            host: hostId,
            command: z.enum(["cordon", "uncordon", "drain", "undrain"]),
            operator: text,
            from: hostId,
            serial: counter,
            isDone: z.boolean(),
            /** The installation that the order is for. Releases up to 0.4.0 drop this field. */
            addressee: z.object({ key: text, store: text }).exactOptional(),
          }),
        )
        .max(16 * count),
    },
  },
  /** Each setting is checked by itself, so that one of a later release hides no other. */
  "fleet-settings": {
    isMembersOnly: true,
    shape: { version: z.literal(1), settings: z.array(z.unknown()).max(count) },
  },
  /** The fleet's last rebuild. Each part has its guests from `offset` on, out of `total`. */
  rebuild: {
    isMembersOnly: true,
    shape: { version: z.literal(1), offset: counter, total: counter, part: z.object(rebuildShape) },
  },
  /** The free space of the sender's pools and shared stores. */
  space: {
    snapshot: "space",
    shape: {
      version: z.literal(1),
      stores: z
        .array(
          z.object({
            source: text,
            totalBytes: z.number().exactOptional(),
            freeBytes: z.number().exactOptional(),
            problem: text.exactOptional(),
          }),
        )
        .max(count),
    },
  },
  /** The backups of the guests that the sender is to back up. Its feature also stands for their jobs and setting. */
  backups: {
    snapshot: "backups",
    shape: {
      version: z.literal(1),
      isSetUp: z.boolean(),
      /** Why the sender cannot use the directory. */
      problem: text.exactOptional(),
      /** Other users of the sender can read the directory, and no set-up has accepted that. */
      isExposed: z.literal(true).exactOptional(),
      guests: z.array(guestBackups).max(16 * count),
    },
  },
  "local-states": {
    isStrict: true,
    isMembersOnly: true,
    shape: { version: z.literal(1), guests: z.array(localStateSchema).max(16 * count) },
  },
  /** What each of the sender's notification receivers has been told, as counters that only grow. */
  notified: {
    isStrict: true,
    isMembersOnly: true,
    shape: {
      version: z.literal(1),
      /** When the sender's agent started, by its wall clock. It only ranks the senders. */
      startedMs: z.number(),
      receivers: z
        .array(z.strictObject({ id: text, marks: z.array(z.tuple([text, counter])).max(16 * count) }))
        .max(16),
    },
  },
} as const satisfies Record<string, ReportDeclaration>;

type Reports = typeof hostReports;
type DeepReadonly<T> = { readonly [Key in keyof T]: DeepReadonly<T[Key]> };

export type ReportKind = keyof Reports;
export type Report<Kind extends ReportKind> = DeepReadonly<z.infer<z.ZodObject<Reports[Kind]["shape"]>>>;
export type ReportNotice = { [Kind in ReportKind]: { readonly kind: Kind } & Report<Kind> }[ReportKind];
/** The kinds whose declaration has this option. */
export type ReportKindWith<Option extends keyof ReportDeclaration> = {
  [Kind in ReportKind]: Option extends keyof Reports[Kind] ? Kind : never;
}[ReportKind];

export function resolveReport(kind: string, declaration: ReportDeclaration) {
  const shape = { kind: z.literal(kind), ...declaration.shape };
  return { feature: kind, ...declaration, schema: declaration.isStrict ? z.strictObject(shape) : z.object(shape) };
}

export const reportsByKind = new Map(
  Object.entries(hostReports).map(([kind, row]) => [kind, resolveReport(kind, row)]),
);

export const reportSchemas = [...reportsByKind.values()].map(
  ({ schema }) => schema as unknown as z.ZodType<ReportNotice> & z.core.$ZodTypeDiscriminable,
);
