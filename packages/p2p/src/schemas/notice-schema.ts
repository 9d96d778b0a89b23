import { z } from "zod";
import { type AgentNotice, maxNoticeLength, type ReportedEvent } from "../agent-notice.ts";
import { count, counter, guestId, hostId, id, text } from "./common-schema.ts";
import { memberDocumentSchema, reportedAddressesSchema } from "./fleet-schema.ts";
import { reportSchemas, storePosition } from "./host-reports.ts";
import { documentCharsMax, policyDocumentSchema, policyPartShape, rolloutStatusSchema } from "./policy-schema.ts";
import { stateRecordSchema, stateVersionShape } from "./state-record-schema.ts";

const remoteCommand = z.discriminatedUnion("kind", [
  z.strictObject({ kind: z.literal("cordon") }),
  z.strictObject({ kind: z.literal("uncordon") }),
  z.strictObject({ kind: z.literal("drain") }),
  z.strictObject({ kind: z.literal("undrain") }),
  z.strictObject({ kind: z.literal("retry"), guest: guestId }),
  z.strictObject({ kind: z.literal("reboot"), guest: guestId, force: z.boolean() }),
  z.strictObject({ kind: z.literal("release"), guest: guestId, to: hostId.exactOptional() }),
]);
export const orderShape = { command: remoteCommand, operator: z.string().min(1).max(256) };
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
  epoch: counter.exactOptional(),
  command: text.exactOptional(),
});

/** An unknown kind is refused, as is an unknown key of a strict notice, so either needs a protocol feature. */
export const noticeSchema: z.ZodType<AgentNotice> = z.discriminatedUnion("kind", [
  z.strictObject({ kind: z.literal("set-back"), disk: storePosition }),
  z.strictObject({ kind: z.literal("powered-off"), host: hostId, inc: counter }),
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
  z.object({ kind: z.literal("job-call"), id: requestId, call: id, body: z.unknown() }),
  z.object({ kind: z.literal("job-answer"), id: requestId, body: z.unknown(), failure: z.unknown().optional() }),
  // @until 0.7.0: only release 0.5.0 needs the next four kinds.
  z.strictObject({ kind: z.literal("order"), id: requestId, ...orderShape }),
  z.strictObject({ kind: z.literal("order-answer"), id: requestId, refusal: text.exactOptional() }),
  z.strictObject({ kind: z.literal("move-call"), id: requestId, call: id, body: z.unknown() }),
  z.strictObject({
    kind: z.literal("move-answer"),
    id: requestId,
    body: z.unknown(),
    refusal: text.exactOptional(),
    condition: id.exactOptional(),
  }),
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
  ...reportSchemas,
]);
