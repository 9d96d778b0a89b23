/**
 * The texts with which a standby asks its peers whether they can take its guests (docs/internals/formats.md). They
 * travel in the nonce of a probe and of its reply. Earlier releases echo that field, and an echo is no verdict.
 */
import type { GuestId } from "../base/types.ts";

/** One datagram's share of a host's guests. */
export interface FailoverQuery {
  readonly page: number;
  /** The guests that the end of the lease would pause. */
  readonly running: readonly GuestId[];
  readonly stopped: readonly GuestId[];
}

/**
 * `takes`: the responder's plan places the guest, and the responder itself could start it. `refuses`: no host can take
 * it. `unneeded`: it is not waiting for a host. `unknown`: the responder cannot tell.
 */
export type Verdict = keyof typeof letters;

export interface FailoverResponse {
  readonly page: number;
  /** In the order of {@link guestsOf}. */
  readonly verdicts: readonly Verdict[];
}

const version = 1;
const letters = { takes: "t", refuses: "r", unneeded: "u", unknown: "?" } as const;
const byLetter = new Map<string, Verdict>(Object.entries(letters).map(([name, letter]) => [letter, name as Verdict]));
/** A datagram has room for 406 bytes of text, and the rest of a query needs up to 56. */
const namesBytesMax = 350;

export function guestsOf({ running, stopped }: FailoverQuery): readonly GuestId[] {
  return [...running, ...stopped];
}

export function paginate(running: readonly GuestId[], stopped: readonly GuestId[]): readonly FailoverQuery[] {
  const pages: { page: number; running: GuestId[]; stopped: GuestId[] }[] = [];
  let leftBytes = 0;
  for (const [index, guest] of [...running, ...stopped].entries()) {
    const bytes = JSON.stringify(guest).replace(/[^ -~]/g, "...").length + 1;
    if (bytes > leftBytes) {
      pages.push({ page: pages.length, running: [], stopped: [] });
      leftBytes = namesBytesMax;
    }
    leftBytes -= bytes;
    pages.at(-1)?.[index < running.length ? "running" : "stopped"].push(guest);
  }
  return pages;
}

export function encodeQuery({ page, running, stopped }: FailoverQuery): string {
  return JSON.stringify({ version, page, running, stopped });
}

export function decodeQuery(text: string): FailoverQuery | undefined {
  const { page, running, stopped } = parse(text);
  return typeof page === "number" && areNames(running) && areNames(stopped) ? { page, running, stopped } : undefined;
}

export function encodeResponse({ page, verdicts }: FailoverResponse): string {
  return JSON.stringify({ version, page, verdicts: verdicts.map((verdict) => letters[verdict]).join("") });
}

export function decodeResponse(text: string): FailoverResponse | undefined {
  const { page, verdicts } = parse(text);
  if (typeof page !== "number" || typeof verdicts !== "string") return undefined;
  return { page, verdicts: [...verdicts].map((letter) => byLetter.get(letter) ?? "unknown") };
}

/** A text that is malformed or of another version has no fields. */
function parse(text: string): Readonly<Record<string, unknown>> {
  try {
    const fields = JSON.parse(text) as Record<string, unknown> | null;
    return fields?.version === version ? fields : {};
  } catch {
    return {};
  }
}

function areNames(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((name) => typeof name === "string");
}
