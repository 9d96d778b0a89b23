import type { AgentClient } from "@berth/agent/api/client";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addOperatorOption, prepare, requesterName } from "../core/operation.ts";
import { addOutputOptions, choiceArgument, outputChoice } from "../core/options.ts";
import { parsePeriod } from "../core/period.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import type { ListView } from "../output/list-view.ts";
import { printOutcomes } from "../output/outcomes.ts";
import { type Progress, waitUntil } from "../waiting/wait.ts";

export const profileNames = ["fast", "lan", "lan-guarded", "lan-watchdog", "standard", "wan"] as const;
type ProfileName = (typeof profileNames)[number];

interface Options extends AgentOptions, OutputChoice {
  readonly ignoreWatchdog?: true;
  readonly force?: true;
  readonly timeout: string;
  readonly operator?: string;
}

export function defineProfileCommand(fleet: Command, session: Session): void {
  addAgentOptions(addOutputOptions(addOperatorOption(fleet.command("profile"))))
    .summary("show or change the timing profile")
    .description("Lists the timing profiles and marks the current one, or changes the profile of the running fleet.")
    .addArgument(choiceArgument("[name]", "the new profile", profileNames))
    .option(
      "--ignore-watchdog",
      "change it even if it is too short for the watchdog device of a host with release 0.5.0",
    )
    .option("--force", "change it even if that restarts the guests of a host whose agent is down")
    .option("--timeout <period>", "how long to wait for the change", "2m")
    .addHelpText("after", help)
    .action((name: ProfileName | undefined, options: Options) =>
      name === undefined ? list(options, session) : change(name, options, session),
    );
}

interface ProfileRow {
  readonly name: string;
  readonly current: boolean;
  readonly paused_after_seconds: number;
  readonly free_after_seconds: number;
  readonly watchdog_seconds: number;
}

const profileView: ListView<ProfileRow> = {
  kind: "ProfileList",
  columns: [
    { title: "NAME", cell: ({ name }) => name },
    { title: "CURRENT", cell: ({ current }) => (current ? "yes" : "no") },
    { title: "PAUSE AFTER", cell: (row) => `${row.paused_after_seconds}s` },
    { title: "FAILOVER AFTER", cell: (row) => `${row.free_after_seconds}s` },
    { title: "WATCHDOG", cell: (row) => (row.watchdog_seconds === 0 ? "-" : `${row.watchdog_seconds}s`) },
  ],
  name: ({ name }) => `profile/${name}`,
  json: (row) => row,
};

async function currentProfile(client: AgentClient) {
  const { items, asSeenBy } = await client.status();
  return { name: items[0]?.lease.profile, asSeenBy };
}

async function list(options: Options, session: Session): Promise<void> {
  const { name: current, asSeenBy } = await currentProfile(await connect(options, session));
  const { grantMs, profiles } = await import("@berth/claims");
  const rows = Object.values(profiles).map((profile) => ({
    name: profile.name,
    current: profile.name === current,
    paused_after_seconds: profile.fenceMs / 1000,
    free_after_seconds: Math.round(grantMs(profile) / 100) / 10,
    watchdog_seconds: profile.watchdogMs / 1000,
  }));
  await session.list(profileView, rows, outputChoice(options), { asSeenBy, extra: { profile: current } });
}

async function change(profile: ProfileName, options: Options, session: Session): Promise<void> {
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const client = await connect(options, session);
  const operator = options.operator ?? requesterName(session);
  const command = {
    kind: "change-profile",
    profile,
    ignore_watchdog: options.ignoreWatchdog,
    force: options.force,
  } as const;
  const { plan, send } = await prepare(client, { command, operator });
  const { name: previous } = await currentProfile(client);
  const { left_out = [], unchanged = false } = plan;
  if (!unchanged) {
    const sinceId = (await client.events()).items.at(-1)?.id ?? 0;
    await send();
    const poll = () => progress(client, profile, sinceId);
    await waitUntil({ poll, timeoutSeconds, what: "the change", quiet: true }, session);
  }
  session.note(unchanged ? `The profile is already ${profile}.` : `The profile is now ${profile}; it was ${previous}.`);
  if (left_out.length > 0) session.note(`Unreachable hosts follow when they return: ${left_out.join(", ")}.`);
  const outcome = unchanged ? "unchanged" : "done";
  const details = { profile, previous, left_out, operator };
  await printOutcomes(
    [{ act: "fleet profile", target: `fleet/${plan.fleet}`, outcome, details }],
    options,
    session,
    plan.asSeenBy,
  );
}

/** The local profile suffices, because a host adopts a configuration only once it is irrevocable. */
async function progress(client: AgentClient, profile: string, sinceId: number): Promise<Progress> {
  if ((await currentProfile(client)).name === profile) return { done: true };
  const { items } = await client.events({ sinceId });
  const refusal = items.find(({ code }) => code === "CHANGE_REFUSED" || code === "CHANGE_UNDER_WAY");
  if (refusal === undefined) return { done: false, left: "the voters have not yet taken the new profile" };
  throw new CliError("REFUSED", `the profile was not changed: ${refusal.text}`, {
    remedy: "Check `berth fleet voters`, and try again.",
  });
}

const help = `
No guest pauses. No failover begins during the longer FAILOVER AFTER of the old and the new profile.
Refused (exit code 6) during a hold, while a voter is unreachable, or while a standby keeps guests.
`;
