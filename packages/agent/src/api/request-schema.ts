/**
 * What the local API accepts. Who may use the socket is decided by its file mode; what arrives there is checked all the same, because
 * a command of another release, or a script, may send anything.
 */
import type { OperatorCommand } from "@berth/claims";
import type { RemoteCommand } from "@berth/p2p/agent-notice";
import { holdSubject } from "@berth/p2p/schemas/common-schema";
import * as z from "zod";
import type { HoldRequest } from "./holds/hold-answers.ts";

/** Characters of a definition that the hook hands over; a real one has some thousand. */
export const hookXmlMost = 500_000;

const name = z.string().min(1).max(256);
const person = z.string().trim().min(1).max(256);
const voters = z
  .array(z.strictObject({ voter: name, host: name }))
  .min(1)
  .max(7);

const release = z.strictObject({ kind: z.literal("release"), guest: name, to: name.exactOptional() });
const drain = z.strictObject({ kind: z.literal("drain") });
const retry = z.strictObject({ kind: z.literal("retry"), guest: name });
const undrain = z.strictObject({ kind: z.literal("undrain") });

const operatorSchema = z.discriminatedUnion("kind", [
  z.strictObject({ kind: z.literal("confirm-dead"), host: name, operator: person }),
  z.strictObject({
    kind: z.literal("reset-quorum"),
    voters,
    deadHosts: z.array(name).max(1024),
    operator: person,
    reason: person,
  }),
  z.strictObject({ kind: z.literal("change-voters"), voters }),
  z.strictObject({ kind: z.literal("claim"), guest: name }),
  z.strictObject({ kind: z.literal("switching-off") }),
  retry,
  release,
  drain,
  undrain,
]);

const orderSchema = z.strictObject({
  host: name,
  operator: person,
  command: z.discriminatedUnion("kind", [release, retry, drain, undrain]),
});

const holdSchema = z.strictObject({
  subject: holdSubject,
  seconds: z.number().nonnegative(),
  without: z.array(name).max(1024).exactOptional(),
  operator: person,
});

const leaveSchema = z.strictObject({ operator: person });

const hookSchema = z.strictObject({
  guest: name,
  operation: z.string().min(1).max(64),
  xml: z.string().max(hookXmlMost).exactOptional(),
});

const eventsSchema = z.strictObject({
  since_id: z.coerce.number().int().min(0).optional(),
  since: z.iso.datetime({ offset: true }).optional(),
  guest: name.optional(),
  follow: z.enum(["0", "1"]).optional(),
});

/** A checked request, or one sentence that says what is wrong with it. */
export type Checked<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly problem: string };

/** What `GET /v1/events` may be asked for. */
export interface EventsQuery {
  /** Only those after this one. */
  readonly sinceId: number;
  /** Wall clock, ms; absent for all. */
  readonly sinceMs?: number;
  readonly guest?: string;
  readonly follow: boolean;
}

/** Checks the body of `POST /v1/operate`. */
export function checkOperate(body: unknown): Checked<OperatorCommand> {
  return check(operatorSchema, body);
}

/** What `POST /v1/orders` may be asked for: a command for another host. */
export interface OrderRequest {
  readonly host: string;
  /** Who asks; both hosts write it down. */
  readonly operator: string;
  readonly command: RemoteCommand;
}

/** Checks the body of `POST /v1/orders`. */
export function checkOrder(body: unknown): Checked<OrderRequest> {
  return check(orderSchema, body);
}

/** Checks the body of `POST /v1/holds`. */
export function checkHold(body: unknown): Checked<HoldRequest> {
  return check(holdSchema, body);
}

/** Checks the body of `POST /v1/leave`. */
export function checkLeave(body: unknown): Checked<{ readonly operator: string }> {
  return check(leaveSchema, body);
}

/** Checks the body of `POST /v1/hook`. */
export function checkHook(
  body: unknown,
): Checked<{ readonly guest: string; readonly operation: string; readonly xml?: string }> {
  return check(hookSchema, body);
}

/** Checks the query of `GET /v1/events`. */
export function checkEvents(query: URLSearchParams): Checked<EventsQuery> {
  const checked = check(eventsSchema, Object.fromEntries(query));
  if (!checked.ok) return checked;
  const { since_id = 0, since, guest, follow } = checked.value;
  return {
    ok: true,
    value: {
      sinceId: since_id,
      ...(since === undefined ? {} : { sinceMs: Date.parse(since) }),
      ...(guest === undefined ? {} : { guest }),
      follow: follow === "1",
    },
  };
}

function check<T>(schema: z.ZodType<T>, value: unknown): Checked<T> {
  const result = schema.safeParse(value);
  if (result.success) return { ok: true, value: result.data };
  const [issue] = result.error.issues;
  const where = issue === undefined || issue.path.length === 0 ? "the request" : issue.path.join(".");
  return { ok: false, problem: `${where}: ${issue?.message ?? "does not fit"}` };
}
