/**
 * Splits and reassembles notices that are larger than a frame.
 *
 * A notice's JSON is split into chunks, each in its own frame, so that votes can be sent between them. The receiver
 * buffers only the newest notice, so a peer cannot make it hold more than one. A notice is delivered only when it is
 * complete and matches its schema.
 */
import type { HostId } from "@berth/claims";
import type { AgentNotice } from "../agent-notice.ts";
import { type NoticeFrame, noticePartChars } from "../schemas/frame-schema.ts";
import { reportsByKind } from "../schemas/host-reports.ts";
import { noticeSchema } from "../schemas/notice-schema.ts";
import type { Decoded } from "../schemas/wire-codec.ts";
import { oldestLevel } from "./protocol-names.ts";

export function splitText(text: string, chars: number = noticePartChars): readonly string[] {
  const chunks: string[] = [];
  let at = 0;
  do {
    let end = Math.min(text.length, at + chars);
    if (end < text.length && isHighSurrogate(text.charCodeAt(end - 1))) end -= 1;
    chunks.push(text.slice(at, end));
    at = end;
  } while (at < text.length);
  return chunks;
}

/** `replayed` means that the chunk belongs to an earlier notice or was already received. */
export type NoticeArrival = Decoded<AgentNotice> | { readonly kind: "waiting" } | { readonly kind: "replayed" };

export class NoticeAssembly {
  #id = 0;
  #parts = 0;
  #next = 0;
  #chunks: string[] = [];

  get heldChars(): number {
    return this.#chunks.reduce((sum, { length }) => sum + length, 0);
  }

  take({ id, part, parts, text }: NoticeFrame): NoticeArrival {
    if (part === 0) {
      if (id <= this.#id) return { kind: "replayed" };
      this.#id = id;
      this.#parts = parts;
      this.#next = 0;
      this.#chunks = [];
    } else if (id !== this.#id || part !== this.#next || parts !== this.#parts) {
      // Either a replay, or the sender dropped an earlier chunk from its queue, which makes the rest useless.
      return id < this.#id || (id === this.#id && part < this.#next) ? { kind: "replayed" } : { kind: "waiting" };
    }
    this.#chunks.push(text);
    this.#next += 1;
    if (this.#next < this.#parts) return { kind: "waiting" };
    const json = this.#chunks.join("");
    this.#chunks = [];
    return parseNotice(json);
  }
}

function parseNotice(text: string): Decoded<AgentNotice> {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return { kind: "malformed", reason: "not JSON" };
  }
  const parsed = noticeSchema.safeParse(value);
  if (parsed.success) return { kind: "ok", value: parsed.data };
  const issue = parsed.error.issues[0];
  return {
    kind: "malformed",
    reason: `${issue?.path.join(".") ?? ""}: ${issue?.message ?? "does not match the schema"}`,
  };
}

/** Definitions and policy contain secrets, remote commands can stop guests, and `set-back` terminates an agent. */
const membersOnly: ReadonlySet<AgentNotice["kind"]> = new Set([
  "definition",
  "definition-want",
  "state-record",
  "state-digests",
  "policy-part",
  "policy-part-want",
  "state-want",
  "job-call",
  "job-answer",
  // @until 0.7.0: only release 0.5.0 needs the next four kinds.
  "order",
  "order-answer",
  "move-call",
  "move-answer",
  "console-call",
  "console-answer",
  "policy-standing",
  "policy",
  "set-back",
  "powered-off",
] as const);

export function isNoticeAllowed(role: "voter" | "member" | "observer", notice: AgentNotice): boolean {
  return role !== "observer" || !(membersOnly.has(notice.kind) || reportsByKind.get(notice.kind)?.isMembersOnly);
}

/** A peer below this level would reject the notice as malformed. */
export function levelOfNotice({ kind }: AgentNotice): number {
  return reportsByKind.get(kind)?.level ?? oldestLevel;
}

export function nameOfNotice(notice: AgentNotice, to?: HostId): string {
  const what = notice.kind === "definition" ? `the definition of guest ${notice.guest}` : `a notice (${notice.kind})`;
  return to === undefined ? what : `${what} for ${to}`;
}

function isHighSurrogate(unit: number): boolean {
  return unit >= 0xd800 && unit <= 0xdbff;
}
