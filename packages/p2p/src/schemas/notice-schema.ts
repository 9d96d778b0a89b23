import { z } from "zod";
import { type AgentNotice, type HostFactsNotice, maxNoticeLength, type ReportedEvent } from "../agent-notice.ts";
import { count, counter, guestId, holdSubject, hostId, id, text } from "./common-schema.ts";
import { memberDocumentSchema, reportedAddressesSchema } from "./fleet-schema.ts";
import { documentCharsMax, policyDocumentSchema, policyPartShape, rolloutStatusSchema } from "./policy-schema.ts";
import { localStateSchema, stateRecordSchema, stateVersionShape } from "./state-record-schema.ts";

const facts: z.ZodType<HostFactsNotice> = z.strictObject({
  release: id,
  policyDigest: z.string().max(128),
  policyProblem: text.exactOptional(),
  configNumber: counter,
  profile: id,
  degraded: z.array(text).max(64),
  cpus: z.number().nonnegative(),
  memoryKib: z.number().nonnegative(),
  hypervisors: z.array(z.strictObject({ type: id, reachable: z.boolean() })).max(16),
  wallClockMs: z.number(),
  hears: z
    .array(z.strictObject({ host: hostId, up: z.boolean(), heardAgeMs: z.number().nonnegative().exactOptional() }))
    .max(count),
});

const remoteCommand = z.discriminatedUnion("kind", [
  z.strictObject({ kind: z.literal("cordon") }),
  z.strictObject({ kind: z.literal("uncordon") }),
  z.strictObject({ kind: z.literal("drain") }),
  z.strictObject({ kind: z.literal("undrain") }),
  z.strictObject({ kind: z.literal("retry"), guest: guestId }),
  z.strictObject({ kind: z.literal("reboot"), guest: guestId, force: z.boolean() }),
  z.strictObject({ kind: z.literal("release"), guest: guestId, to: hostId.exactOptional() }),
]);
const disk = z.strictObject({ id, commit: counter });
const kib = z.number().nonnegative();
const condition = z.strictObject({ guest: guestId, condition: z.enum(["crashing", "crashed", "io-error"]), why: text });
const obstacle = z.strictObject({
  guest: guestId,
  why: text,
  kind: z.enum(["local-data", "unknown", "unchecked"]).exactOptional(),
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
  deadUplink: text.exactOptional(),
});
const requestId = z.string().regex(/^[0-9a-f]{32}$/);

const event: z.ZodType<ReportedEvent> = z.strictObject({
  id: counter,
  // Limited to the range of a Date.
  atMs: z.number().min(0).max(8e15),
  level: z.enum(["info", "warning", "alarm"]),
  code: id,
  text,
  guest: guestId.exactOptional(),
  host: hostId.exactOptional(),
});

const replica = z.strictObject({
  guest: guestId,
  resource: text,
  role: z.enum(["primary", "secondary", "unknown"]),
  isInSync: z.boolean(),
  summary: text,
  resyncPercent: z.number().min(0).max(100).exactOptional(),
  unmanaged: text.exactOptional(),
});

/** Strict: a notice with an unknown kind or key is refused, so a new field needs a protocol feature. */
export const noticeSchema: z.ZodType<AgentNotice> = z.discriminatedUnion("kind", [
  z.strictObject({ kind: z.literal("facts"), facts }),
  z.strictObject({
    kind: z.literal("troubles"),
    disk,
    host: z.array(text).max(64),
    guests: z.array(z.strictObject({ guest: guestId, why: text })).max(count),
    pending: z
      .array(z.strictObject({ name: guestId, what: text, why: text, tag: id }))
      .max(count)
      .exactOptional(),
    signs: z.boolean().exactOptional(),
    ailing: z.array(condition).max(count).exactOptional(),
    roomless: z.strictObject({ guests: counter, largest: guestId, largestKib: kib }).exactOptional(),
    overbooked: z.strictObject({ promisedKib: kib, capacityKib: kib }).exactOptional(),
  }),
  z.strictObject({ kind: z.literal("readiness"), obstacles: z.array(obstacle).max(16 * count) }),
  z.strictObject({
    kind: z.literal("watchdog"),
    state: z.enum(["fed", "stopped", "failed", "absent"]),
    timeoutMs: z.number().nonnegative().exactOptional(),
  }),
  z.strictObject({
    kind: z.literal("stores"),
    stores: z.array(storeReport).max(count),
    stamp: storeStamp.exactOptional(),
    guests: z.array(z.strictObject({ guest: guestId, why: text })).max(count),
  }),
  z.strictObject({ kind: z.literal("replication"), replicas: z.array(replica).max(count) }),
  z.strictObject({
    kind: z.literal("unknown-guests"),
    guests: z.array(z.strictObject({ guest: guestId, why: text })).max(count),
  }),
  z.strictObject({ kind: z.literal("guest-networks"), guests: z.array(guestNetwork).max(16 * count) }),
  z.strictObject({
    kind: z.literal("local-states"),
    version: z.literal(1),
    guests: z.array(localStateSchema).max(16 * count),
  }),
  z.strictObject({
    kind: z.literal("notified"),
    version: z.literal(1),
    startedMs: z.number(),
    receivers: z.array(z.strictObject({ id: text, marks: z.array(z.tuple([text, counter])).max(16 * count) })).max(16),
  }),
  z.strictObject({ kind: z.literal("set-back"), disk }),
  z.strictObject({ kind: z.literal("powered-off"), host: hostId, inc: counter }),
  z.strictObject({
    kind: z.literal("failed-promises"),
    promises: z.array(z.strictObject({ name: text, outcome: z.enum(["failed", "denied"]), reason: text })).max(count),
  }),
  z.strictObject({
    kind: z.literal("holds"),
    orders: z.array(z.strictObject({ subject: holdSubject, serial: counter })).max(count),
    isSettled: z.boolean(),
  }),
  z.strictObject({ kind: z.literal("journal"), wallClockMs: z.number(), events: z.array(event).max(count) }),
  z.strictObject({
    kind: z.literal("definition"),
    guest: guestId,
    uuid: z.string().max(64),
    epoch: counter,
    xml: z.string().max(maxNoticeLength),
  }),
  z.strictObject({ kind: z.literal("definition-want"), guests: z.array(guestId).max(count) }),
  z.strictObject({ kind: z.literal("state-record"), record: stateRecordSchema }),
  z.strictObject({
    kind: z.literal("state-want"),
    guests: z
      .array(z.strictObject({ guest: guestId, held: z.strictObject(stateVersionShape).exactOptional() }))
      .max(count),
  }),
  z.strictObject({
    kind: z.literal("state-digests"),
    version: z.literal(1),
    digests: z.array(counter).max(1_024).exactOptional(),
  }),
  z.strictObject({ kind: z.literal("members"), document: memberDocumentSchema }),
  z.strictObject({ kind: z.literal("members-number"), number: counter }),
  z.strictObject({ kind: z.literal("self"), disk: id, addresses: reportedAddressesSchema }),
  z.strictObject({
    kind: z.literal("order"),
    id: requestId,
    command: remoteCommand,
    operator: z.string().min(1).max(256),
  }),
  z.strictObject({ kind: z.literal("order-answer"), id: requestId, refusal: text.exactOptional() }),
  z.strictObject({ kind: z.literal("move-call"), id: requestId, call: id, body: z.unknown() }),
  z.strictObject({ kind: z.literal("move-answer"), id: requestId, body: z.unknown(), refusal: text.exactOptional() }),
  z.strictObject({
    kind: z.literal("console-call"),
    id: requestId,
    call: z.enum(["open", "read", "write", "close"]),
    body: z.unknown(),
  }),
  z.strictObject({
    kind: z.literal("console-answer"),
    id: requestId,
    body: z.unknown(),
    failure: z.strictObject({ code: id, message: text, remedy: text.exactOptional() }).exactOptional(),
  }),
  z.strictObject({ kind: z.literal("policy-standing"), standing: rolloutStatusSchema }),
  z.strictObject({
    kind: z.literal("policy-part"),
    ...policyPartShape,
    total: z.int().min(1).max(documentCharsMax),
    text: z.string().max(maxNoticeLength),
  }),
  z.strictObject({ kind: z.literal("policy-part-want"), ...policyPartShape }),
  z.strictObject({ kind: z.literal("policy"), document: policyDocumentSchema }),
]);
