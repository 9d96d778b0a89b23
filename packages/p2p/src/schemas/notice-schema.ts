/** The schema of every notice: what another agent may say beside the protocol, key by key. Anything else is refused. */
import { z } from "zod";
import { type AgentNotice, type HostFactsNotice, noticeTextMax, type ReportedEvent } from "../agent-notice.ts";
import { count, counter, guestId, holdSubject, hostId, id, text } from "./common-schema.ts";
import { memberDocumentSchema, saidAddressesSchema } from "./fleet-schema.ts";
import { policyDocumentSchema, policyStandingSchema } from "./policy-schema.ts";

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

const order = z.discriminatedUnion("kind", [
  z.strictObject({ kind: z.literal("drain") }),
  z.strictObject({ kind: z.literal("undrain") }),
  z.strictObject({ kind: z.literal("retry"), guest: guestId }),
  z.strictObject({ kind: z.literal("release"), guest: guestId, to: hostId.exactOptional() }),
]);
const disk = z.strictObject({ id, commit: counter });
const kib = z.number().nonnegative();
const ailment = z.strictObject({ guest: guestId, condition: z.enum(["crashing", "crashed", "io-error"]), why: text });
const orderId = z.string().regex(/^[0-9a-f]{32}$/);

const toldEvent: z.ZodType<ReportedEvent> = z.strictObject({
  id: counter,
  // What a Date can hold.
  atMs: z.number().min(0).max(8e15),
  level: z.enum(["info", "warning", "alarm"]),
  code: id,
  text,
  guest: guestId.exactOptional(),
  host: hostId.exactOptional(),
});

/** Any notice. */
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
    ailing: z.array(ailment).max(count).exactOptional(),
    roomless: z.strictObject({ guests: counter, largest: guestId, largestKib: kib }).exactOptional(),
    overbooked: z.strictObject({ promisedKib: kib, capacityKib: kib }).exactOptional(),
  }),
  z.strictObject({ kind: z.literal("set-back"), disk }),
  z.strictObject({
    kind: z.literal("holds"),
    orders: z.array(z.strictObject({ subject: holdSubject, serial: counter })).max(count),
    isSettled: z.boolean(),
  }),
  z.strictObject({ kind: z.literal("journal"), wallClockMs: z.number(), events: z.array(toldEvent).max(count) }),
  z.strictObject({
    kind: z.literal("definition"),
    guest: guestId,
    uuid: z.string().max(64),
    epoch: counter,
    xml: z.string().max(noticeTextMax),
  }),
  z.strictObject({ kind: z.literal("definition-want"), guests: z.array(guestId).max(count) }),
  z.strictObject({ kind: z.literal("members"), document: memberDocumentSchema }),
  z.strictObject({ kind: z.literal("members-number"), number: counter }),
  z.strictObject({ kind: z.literal("self"), disk: id, addresses: saidAddressesSchema }),
  z.strictObject({ kind: z.literal("order"), id: orderId, command: order, operator: z.string().min(1).max(256) }),
  z.strictObject({ kind: z.literal("order-answer"), id: orderId, refusal: text.exactOptional() }),
  z.strictObject({ kind: z.literal("move-call"), id: orderId, call: id, body: z.unknown() }),
  z.strictObject({ kind: z.literal("move-answer"), id: orderId, body: z.unknown(), refusal: text.exactOptional() }),
  z.strictObject({ kind: z.literal("policy-standing"), standing: policyStandingSchema }),
  z.strictObject({ kind: z.literal("policy"), document: policyDocumentSchema }),
]);
