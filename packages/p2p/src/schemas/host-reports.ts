/**
 * The reports that each host replicates to its peers. A row of {@link hostReports} yields the notice's type and
 * schema, and its field in the agent's snapshot. Kinds and field names are the wire format and cannot be renamed.
 *
 * Every report ignores unknown fields.
 * @until 0.7.0: release 0.5.0 rejects them in twelve reports, which `host-reports.test.ts` lists. Add none to those.
 */
import { z } from "zod";
import { count, counter, guestId, holdSubject, hostId, id, text } from "./common-schema.ts";
import { localStateSchema } from "./state-record-schema.ts";

export interface ReportDeclaration {
  readonly shape: z.ZodRawShape;
  /** The protocol level that has introduced the report. @default the oldest one */
  readonly level?: number;
  /** Observers neither send nor receive the report. */
  readonly isMembersOnly?: true;
  /** The field of the agent's snapshot that has each host's report. */
  readonly snapshot?: string;
  /** How often the agent checks for a change: each second, or less often in a large fleet. Absent if custom. */
  readonly publish?: "urgent" | "throttled";
}

const facts = z.object({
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
  hypervisors: z.array(z.object({ type: id, reachable: z.boolean() })).max(16),
  /** The sender's wall clock. It is used to show clock skew, never to compare deadlines. */
  wallClockMs: z.number(),
  /** The sender's row of the reachability matrix. `heardAgeMs` is the time since the last frame from that host. */
  hears: z
    .array(z.object({ host: hostId, up: z.boolean(), heardAgeMs: z.number().nonnegative().exactOptional() }))
    .max(count),
});

/** A store's `RecordStore.diskId` and its commit index, which never decreases. */
export const storePosition = z.object({ id, commit: counter });
const guestReasons = z.array(z.object({ guest: guestId, why: text })).max(count);
const kib = z.number().nonnegative();
const condition = z.object({ guest: guestId, condition: z.enum(["crashing", "crashed", "io-error"]), why: text });
const obstacle = z.object({
  guest: guestId,
  why: text,
  kind: z.enum(["local-data", "unknown", "unchecked"]).exactOptional(),
  lacksLocalData: z.literal(true).exactOptional(),
});
const storeReport = z.object({
  store: text,
  is: z.enum(["responds", "hangs", "lacks", "unknown"]),
  why: text.exactOptional(),
  forMs: z.number().nonnegative(),
  ageMs: z.number().nonnegative(),
});
const storeStamp = z.object({
  version: z.literal(1),
  sentMs: z.number(),
  echoes: z.array(z.object({ host: hostId, sentMs: z.number(), agoMs: z.number().nonnegative() })).max(count),
});
const guestNetwork = z.object({
  guest: guestId,
  addresses: z.array(z.string().regex(/^[\d.:a-f]{2,45}$/)).max(64),
  /** Set if the guest's bridge has no working uplink. Names the bridge and its NICs. */
  deadUplink: text.exactOptional(),
});
const replica = z.object({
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
  facts: { shape: { facts } },
  troubles: {
    shape: {
      disk: storePosition,
      host: z.array(text).max(64),
      /** The code of each problem in `host`. */
      hostCodes: z.array(id).max(64).exactOptional(),
      guests: guestReasons,
      /** Changes that take effect at a running guest's next start. */
      pending: z
        .array(z.object({ name: guestId, what: text, why: text, tag: id }))
        .max(count)
        .exactOptional(),
      signs: z.boolean().exactOptional(),
      /** Guests that are in a crash loop, are preserved after a crash, or are paused on an I/O error. */
      ailing: z.array(condition).max(count).exactOptional(),
      /** Guests for which no other host has enough free memory: their number, and the largest of them. */
      roomless: z.object({ guests: counter, largest: guestId, largestKib: kib }).exactOptional(),
      overbooked: z.object({ promisedKib: kib, capacityKib: kib }).exactOptional(),
    },
  },
  /** A promise's `name` is prefixed with its kind, as in `network/default`. */
  "failed-promises": {
    snapshot: "failedPromises",
    publish: "throttled",
    shape: {
      promises: z.array(z.object({ name: text, outcome: z.enum(["failed", "denied"]), reason: text })).max(count),
    },
  },
  /** Guests whose state the sender's hypervisor cannot determine. Adverts cannot express that state. */
  "unknown-guests": { snapshot: "unknownGuests", publish: "urgent", shape: { guests: guestReasons } },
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
    snapshot: "holdWords",
    publish: "urgent",
    shape: {
      orders: z.array(z.object({ subject: holdSubject, serial: counter })).max(count),
      isSettled: z.boolean(),
    },
  },
  /**
   * Sent by each host whose dead-man runs. From level 6 on, `failed` means that the host is unguarded, and `absent` that
   * it has `watchdog: none`. `timeoutMs` is absent where the kernel does not report it.
   */
  watchdog: {
    snapshot: "watchdogs",
    publish: "urgent",
    shape: {
      state: z.enum(["fed", "stopped", "failed", "absent"]),
      timeoutMs: z.number().nonnegative().exactOptional(),
    },
  },
  /** Guests that policy allows on the sender, but that the sender could not start. */
  readiness: { snapshot: "readiness", shape: { obstacles: z.array(obstacle).max(16 * count) } },
  /** The results of the sender's storage probes, and its guests that have lost their store. */
  stores: {
    snapshot: "stores",
    shape: { stores: z.array(storeReport).max(count), stamp: storeStamp.exactOptional(), guests: guestReasons },
  },
  /** The sender's own replicas of mirrored resources. For status output only. */
  replication: { snapshot: "replication", shape: { replicas: z.array(replica).max(count) } },
  "guest-networks": {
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
            /** The installation that the order is for. An order that release 0.4.0 has stored names none. */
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
  /** The backups of the guests that the sender is to back up. */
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
    isMembersOnly: true,
    shape: { version: z.literal(1), guests: z.array(localStateSchema).max(16 * count) },
  },
  /** What each of the sender's notification receivers has been told, as counters that only grow. */
  notified: {
    isMembersOnly: true,
    shape: {
      version: z.literal(1),
      /** When the sender's agent started, by its wall clock. It only ranks the senders. */
      startedMs: z.number(),
      receivers: z.array(z.object({ id: text, marks: z.array(z.tuple([text, counter])).max(16 * count) })).max(16),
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
  return { ...declaration, schema: z.object({ kind: z.literal(kind), ...declaration.shape }) };
}

export const reportsByKind = new Map(
  Object.entries(hostReports).map(([kind, row]) => [kind, resolveReport(kind, row)]),
);

export const reportSchemas = [...reportsByKind.values()].map(
  ({ schema }) => schema as unknown as z.ZodType<ReportNotice> & z.core.$ZodTypeDiscriminable,
);
