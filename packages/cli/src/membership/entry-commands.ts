import type { Command } from "commander";
import { Option } from "commander";
import { CliError } from "../core/cli-error.ts";
import { choiceOption, listed } from "../core/options.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { version } from "../version.ts";
import { startAgentUnit } from "./agent-unit.ts";
import { addFleetOptions, type FleetOptions, stateDirOf } from "./fleet-options.ts";
import { recordDone } from "./preconditions.ts";
import { profileNames } from "./profile-command.ts";
import { readToken, tokenSources } from "./token-input.ts";
import { type CreatedToken, noteTokens, tokenDetails } from "./token-text.ts";
import { noteGuard, setUpWatchdog } from "./watchdog-set-up.ts";

interface EntryOptions extends FleetOptions, OutcomeOptions {
  readonly host?: string;
  readonly witness?: true;
  readonly watchdog?: true;
  readonly listen?: readonly string[];
  readonly advertise?: readonly string[];
  readonly joinListen?: readonly string[];
}

interface InitOptions extends EntryOptions {
  readonly fleet?: string;
  readonly profile: string;
  readonly tokens: number;
  readonly ttl: string;
  readonly networkKey?: true;
}

export interface JoinOptions extends EntryOptions {
  readonly observer?: true;
  readonly member?: true;
  readonly wait: string;
}

export function defineEntryCommands(fleet: Command, session: Session): void {
  addEntryOptions(fleet.command("init"))
    .summary("create a fleet with this host as its first member")
    .description("Creates a fleet: this host gets the fleet key and is the first voter.")
    .option("--fleet <name>", "name of the fleet, part of every protocol name (default: a random name)")
    .addOption(
      choiceOption(
        "--profile <name>",
        "timing profile: how quickly an unreachable host is considered failed",
        profileNames,
      ).default("lan-guarded"),
    )
    .addOption(new Option("--tokens <count>", "number of join tokens to create").argParser(tokenCount).default(0))
    .option("--ttl <time>", "how long these tokens are valid", "24h")
    .option("--network-key", "also create a private-network key, without which no connection can be opened")
    .addHelpText("after", initHelp)
    .action((options: InitOptions) => initFleet(options, session));
  addEntryOptions(fleet.command("join").argument("[token]", tokenSources))
    .summary("join this host to a fleet")
    .description("Joins this host to a fleet. It contacts only the host that created the token.")
    .option("--observer", "join as an observer: read-only, no guests, no vote")
    .addOption(new Option("--member", "run guests but never vote").conflicts(["observer", "witness"]))
    .option("--wait <time>", "how long to try to reach the host that created the token", "60s")
    .action((token: string | undefined, options: JoinOptions) => joinFleet(token, options, session));
}

const tokensMax = 64;

function addEntryOptions(command: Command): Command {
  return addAddressOptions(addOutcomeOption(command))
    .option("--witness", "join without a hypervisor: this agent only votes")
    .addOption(
      new Option("--watchdog", "fail if no watchdog device can be set up, and also consider IPMI's").conflicts([
        "witness",
        "observer",
      ]),
    );
}

export function addAddressOptions(command: Command): Command {
  return addFleetOptions(command)
    .option("--host <name>", "name of this host in the fleet (default: its host name)")
    .option(
      "--listen <address>",
      "address to listen on for peers, such as /ip4/192.0.2.7/tcp/7946; may be repeated",
      listed,
    )
    .option("--advertise <address>", "address to advertise to peers instead; may be repeated", listed)
    .option(
      "--join-listen <address>",
      "address to listen on for joining hosts (default: the peer port plus one)",
      listed,
    );
}

function tokenCount(text: string): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= 0 && count <= tokensMax) return count;
  throw new CliError("USAGE", `--tokens: "${text}" is not a number from 0 to ${tokensMax}`);
}

async function addressesOf(options: EntryOptions): Promise<{
  readonly listen: readonly string[] | undefined;
  readonly advertise: readonly string[] | undefined;
  readonly joinListen: readonly string[] | undefined;
}> {
  const { listen, advertise, joinListen } = options;
  return { listen, advertise, joinListen };
}

async function initFleet(options: InitOptions, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  const ttlMs = parsePeriod("--ttl", options.ttl) * 1_000;
  const { createFleet } = await import("@berth/fleet/membership/fleet-home");
  const { shortHostname } = await import("@berth/fleet/membership/join-fleet");
  const { profiles } = await import("@berth/claims");
  const profile = Object.values(profiles).find(({ name }) => name === options.profile);
  const { fleet, host = shortHostname(), witness, networkKey } = options;
  if (!witness) setUpWatchdog(stateDir, options.watchdog === true, session);
  const home = await createFleet(stateDir, {
    ...(await addressesOf(options)),
    fleet,
    host,
    profile,
    hypervisor: witness !== true,
    networkKey: networkKey === true,
  });
  await recordDone(`fleet init ${home.fleet}`, {}, options, session);
  session.note(`Fleet ${home.fleet} created: ${home.self} has its key and is its first voter. Files: ${stateDir}.`);
  session.note(`Peers reach it at ${addressesText(home.members.members[0]?.addresses ?? [])}.`);
  const made: CreatedToken[] = [];
  if (options.tokens > 0) {
    const { invite } = await import("@berth/fleet/membership/invite");
    const nowMs = session.terminal.nowMs();
    while (made.length < options.tokens) made.push(await invite(stateDir, { ttlMs, nowMs }));
    for (const { record } of made)
      await recordDone(`token create ${record.id}`, { reason: "lets one voter in" }, options, session);
    noteTokens(made, options, session);
  }
  const agent = startAgentUnit(stateDir, session);
  const { profileSummary } = await import("./profile-summary.ts");
  session.note(profileSummary(home.founding.profile));
  if (!witness) await noteGuard(stateDir, options, session);
  session.note(nextSteps);
  const details = { host: home.self, state_dir: stateDir, agent, tokens: made.map(tokenDetails) };
  const outcome = { act: "fleet init", target: `fleet/${home.fleet}`, outcome: "done", details } as const;
  await printOutcomes([outcome], options, session, home.self);
}

/** Does not start the agent. @throws the errors of the agent's `joinFleet` */
export async function enterFleet(typed: string | undefined, options: JoinOptions, session: Session) {
  const token = await readToken(typed, session);
  const stateDir = await stateDirOf(options, session);
  const agent = await import("@berth/fleet/membership/join-fleet");
  const wanted = options.observer === true ? "observer" : options.member === true ? "member" : undefined;
  const hypervisor = options.witness !== true && wanted !== "observer";
  if (hypervisor) setUpWatchdog(stateDir, options.watchdog === true, session);
  let lastReason = "";
  const { self, fleet, members } = await agent.joinFleet(stateDir, {
    ...(await addressesOf(options)),
    token,
    role: wanted,
    release: version,
    host: options.host,
    hypervisor,
    waitMs: parsePeriod("--wait", options.wait) * 1_000,
    nowMs: session.terminal.nowMs,
    onWaiting: (reason) => {
      if (reason !== lastReason) session.note(`Waiting for the host that created the token: ${reason}`);
      lastReason = reason;
    },
  });
  const role = members.members.find(({ hostId }) => hostId === self)?.role;
  await recordDone(`fleet join ${fleet}`, { reason: `as ${role}` }, options, session);
  const others = members.members.map(({ hostId }) => hostId).filter((host) => host !== self);
  const what = options.witness === true ? "witness" : role;
  session.note(`${self} joined fleet ${fleet} as ${what}, with ${others.join(", ")}. Files: ${stateDir}.`);
  if (hypervisor && role !== "observer") await noteGuard(stateDir, options, session);
  return { self, fleet, role, stateDir };
}

async function joinFleet(token: string | undefined, options: JoinOptions, session: Session): Promise<void> {
  const { self, fleet, role, stateDir } = await enterFleet(token, options, session);
  const details = { host: self, role, witness: options.witness === true, state_dir: stateDir };
  const unit = startAgentUnit(stateDir, session);
  const outcome = {
    act: "fleet join",
    target: `fleet/${fleet}`,
    outcome: "done",
    details: { ...details, agent: unit },
  } as const;
  await printOutcomes([outcome], options, session, self);
}

function addressesText(addresses: readonly string[]): string {
  return addresses.length === 0 ? "no address: it will connect to the other hosts itself" : addresses.join(", ");
}

const nextSteps =
  "Next, run `berth fleet join` on the other hosts, with one token each (`berth token create`).\nTwo hosts need a third vote: run `berth witness` on the storage server or any other machine.";

const initHelp = `
A fleet of two hosts with a witness:
  berth fleet init --tokens 2          on the first host; prints two tokens
  berth fleet join                     on the second host; asks for a token
  berth witness                        on a third machine, such as the storage server
If berth-agent.service is installed, the agent is started too. Tokens go to stdout, everything else to stderr.
The join listener runs only while tokens are open.
`;
