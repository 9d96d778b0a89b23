import type { TokenRecord } from "@berth/fleet/membership/token-store";
import { formatDuration } from "@berth/model";
import type { Session } from "../core/session.ts";
import { type OutcomeOptions, wantsData } from "../output/outcomes.ts";

export interface CreatedToken {
  readonly text: string;
  readonly record: TokenRecord;
}

export function tokenDetails({ text, record }: CreatedToken): object {
  const { id, role, forHost, expiresMs } = record;
  return { id, token: text, role, for: forHost ?? null, expires: new Date(expiresMs).toISOString() };
}

export function noteTokens(tokens: readonly CreatedToken[], options: OutcomeOptions, session: Session): void {
  if (!wantsData(options)) for (const { text } of tokens) session.data(`${text}\n`);
  const [first] = tokens;
  if (first === undefined) return;
  const { createdMs, expiresMs } = first.record;
  const validity = formatDuration((expiresMs - createdMs) / 1_000);
  const names = tokens.map(({ record }) => record.id).join(", ");
  session.note(
    tokens.length === 1
      ? `Token ${names}: for one host, valid for ${validity}. Not shown again.`
      : `Tokens ${names}: each for one host, valid for ${validity}. Not shown again.`,
  );
}
