import type { TokenRecord, TokenState } from "@berth/fleet/membership/token-store";
import { formatDuration } from "@berth/model";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { addOutputOptions, choiceOption, outputChoice } from "../core/options.ts";
import { parsePeriod } from "../core/period.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { addFleetOptions, type FleetOptions, stateDirOf } from "../membership/fleet-options.ts";
import { recordDone } from "../membership/preconditions.ts";
import { noteTokens, tokenDetails } from "../membership/token-text.ts";
import type { ListView } from "../output/list-view.ts";
import { addOutcomeOption, type CommandOutcome, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";

interface CreateOptions extends FleetOptions, OutcomeOptions {
  readonly ttl: string;
  readonly role: TokenRecord["role"];
  readonly for?: string;
}

interface RevokeOptions extends FleetOptions, OutcomeOptions {
  readonly all?: true;
}

export function define(command: Command, session: Session): void {
  addFleetOptions(addOutcomeOption(command.command("create")))
    .summary("create a join token")
    .description("Creates a join token and prints it. It works once and cannot be shown again.")
    .option("--ttl <time>", "how long the token is valid", "24h")
    .addOption(
      choiceOption("--role <role>", "the highest role that the host may take", ["voter", "member", "observer"]).default(
        "voter",
      ),
    )
    .option("--for <host>", "for this host only; lets it rejoin under its old name after losing its disk or key")
    .action((options: CreateOptions) => create(options, session));
  addFleetOptions(addOutputOptions(command.command("list")))
    .summary("list this host's tokens")
    .description("Lists the tokens that were created on this host, with their state.")
    .action((options: FleetOptions & OutputChoice) => list(options, session));
  addFleetOptions(
    addOutcomeOption(command.command("revoke").argument("[id]", "token id, as shown by `berth token list`")),
  )
    .summary("revoke a token")
    .description("Revokes a token, or with --all every open token.")
    .option("--all", "all open tokens")
    .action((id: string | undefined, options: RevokeOptions) => revoke(id, options, session));
}

async function create(options: CreateOptions, session: Session): Promise<void> {
  const { invite } = await import("@berth/fleet/membership/invite");
  const ttlMs = parsePeriod("--ttl", options.ttl) * 1_000;
  if (ttlMs === 0) throw new CliError("USAGE", `--ttl: a token that is valid for ${options.ttl} cannot be used`);
  const { role, for: forHost } = options;
  const nowMs = session.terminal.nowMs();
  const invitation = await invite(await stateDirOf(options, session), { ttlMs, role, forHost, nowMs });
  const whom = forHost === undefined ? `one ${role}` : forHost;
  await recordDone(`token create ${invitation.record.id}`, { reason: `lets ${whom} in` }, options, session);
  noteTokens([invitation], options, session);
  const outcome = {
    act: "token create",
    target: invitation.record.id,
    outcome: "done",
    details: { ...tokenDetails(invitation) },
  } as const;
  await printOutcomes([outcome], options, session);
}

interface TokenRow extends TokenRecord {
  readonly state: TokenState;
  readonly nowMs: number;
}

const tokenView: ListView<TokenRow> = {
  kind: "TokenList",
  columns: [
    { title: "ID", cell: ({ id }) => id },
    { title: "STATE", cell: ({ state }) => state },
    { title: "ROLE", cell: ({ role }) => role },
    { title: "FOR", cell: ({ forHost }) => forHost ?? "-" },
    { title: "USED BY", cell: ({ used }) => used?.host ?? "-" },
    { title: "GOOD FOR", cell: ({ state, expiresMs, nowMs }) => (state === "open" ? ageText(expiresMs - nowMs) : "-") },
    { title: "AGE", cell: ({ createdMs, nowMs }) => ageText(nowMs - createdMs) },
  ],
  name: ({ id }) => id,
  json: ({ id, state, role, forHost, used, createdMs, expiresMs }) => ({
    id,
    state,
    role,
    for: forHost ?? null,
    used_by: used?.host ?? null,
    created: new Date(createdMs).toISOString(),
    expires: new Date(expiresMs).toISOString(),
  }),
};

async function list(options: FleetOptions & OutputChoice, session: Session): Promise<void> {
  const { readTokens, tokenState } = await import("@berth/fleet/membership/token-store");
  const nowMs = session.terminal.nowMs();
  const tokens = readTokens(await stateDirOf(options, session));
  const rows = tokens.map((token) => ({ ...token, nowMs, state: tokenState(token, nowMs) }));
  await session.list(tokenView, rows, outputChoice(options));
  if (rows.length === 0) session.note("No tokens here.");
}

async function revoke(id: string | undefined, options: RevokeOptions, session: Session): Promise<void> {
  if ((id === undefined) !== (options.all === true)) throw new CliError("USAGE", "specify one token, or --all");
  const { revokeTokens } = await import("@berth/fleet/membership/token-store");
  const nowMs = session.terminal.nowMs();
  const revoked = await revokeTokens(await stateDirOf(options, session), { ...(id !== undefined && { id }), nowMs });
  for (const token of revoked) await recordDone(`token revoke ${token}`, {}, options, session);
  const count = revoked.length;
  session.note(
    count === 0 ? "There were no open tokens." : `${count === 1 ? "1 token was" : `${count} tokens were`} revoked.`,
  );
  const outcomes: readonly CommandOutcome[] =
    count === 0 && id !== undefined
      ? [{ act: "token revoke", target: id, outcome: "unchanged" }]
      : revoked.map((target) => ({ act: "token revoke", target, outcome: "done" }));
  await printOutcomes(outcomes, options, session);
}

function ageText(ms: number): string {
  return formatDuration(ms / 1_000);
}
