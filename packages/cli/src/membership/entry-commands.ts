import type { Command } from "commander";
import { Option } from "commander";
import { type ActOptions, addActOption, tellActs } from "../act-answer.ts";
import { CliError } from "../cli-error.ts";
import { choiceOption } from "../options.ts";
import { parsePeriod } from "../period.ts";
import type { Session } from "../session.ts";
import { version } from "../version.ts";
import { startAgentUnit } from "./agent-unit.ts";
import { addFleetOptions, collect, type FleetOptions, stateDirOf } from "./fleet-options.ts";
import { givenToken, tokenSources } from "./given-token.ts";
import { type MadeToken, noteTokens, tokenDetails } from "./token-text.ts";

interface PlaceOptions extends FleetOptions, ActOptions {
  readonly host?: string;
  readonly witness?: true;
  readonly listen?: readonly string[];
  readonly advertise?: readonly string[];
  readonly joinListen?: readonly string[];
}

interface InitOptions extends PlaceOptions {
  readonly fleet?: string;
  readonly profile: string;
  readonly tokens: number;
  readonly ttl: string;
  readonly networkKey?: true;
}

export interface JoinOptions extends PlaceOptions {
  readonly observer?: true;
  readonly member?: true;
  readonly wait: string;
}

export function defineEntryCommands(fleet: Command, session: Session): void {
  addPlaceOptions(fleet.command("init"))
    .summary("found a fleet with this host as its first member")
    .description("Founds a fleet: this host gets the fleet key and the first vote.")
    .option("--fleet <name>", "name of the fleet, part of every protocol name (otherwise drawn)")
    .addOption(choiceOption("--profile <name>", "how fast a silent host is given up", profileNames).default("lan"))
    .addOption(new Option("--tokens <count>", "make join tokens for as many hosts").argParser(tokenCount).default(0))
    .option("--ttl <time>", "how long these tokens are good", "24h")
    .option("--network-key", "make a private-network key too: who does not have it cannot even begin to talk")
    .addHelpText("after", initHelp)
    .action((options: InitOptions) => initFleet(options, session));
  addPlaceOptions(fleet.command("join").argument("[token]", tokenSources))
    .summary("bring this host into a fleet")
    .description("Brings this host into a fleet. It speaks only to the host that made the token.")
    .option("--observer", "only read: no guests, no vote")
    .addOption(new Option("--member", "hold guests and never a vote").conflicts(["observer", "witness"]))
    .option("--wait <time>", "how long to look for the host that made the token", "60s")
    .action((token: string | undefined, options: JoinOptions) => joinFleet(token, options, session));
}

const profileNames = ["fast", "lan", "lan-watchdog", "standard", "wan"] as const;
const tokensMost = 64;

function addPlaceOptions(command: Command): Command {
  return addAddressOptions(addActOption(command)).option("--witness", "no hypervisor here: this agent only votes");
}

export function addAddressOptions(command: Command): Command {
  return addFleetOptions(command)
    .option("--host <name>", "name of this host in the fleet (otherwise its host name)")
    .option("--listen <address>", "listen for peers here, such as /ip4/192.0.2.7/tcp/7946; may be repeated", collect)
    .option("--advertise <address>", "tell others this address in place of it; may be repeated", collect)
    .option("--join-listen <address>", "listen for joining hosts here (otherwise the port after the peers')", collect);
}

function tokenCount(text: string): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= 0 && count <= tokensMost) return count;
  throw new CliError("USAGE", `--tokens: "${text}" is not a number from 0 to ${tokensMost}`);
}

async function placeOf(options: PlaceOptions): Promise<{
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
  const { foundFleet } = await import("@berth/agent/fleet/fleet-home");
  const { shortHostname } = await import("@berth/agent/fleet/join-fleet");
  const { profiles } = await import("@berth/claims");
  const profile = Object.values(profiles).find(({ name }) => name === options.profile);
  const { fleet, host = shortHostname(), witness, networkKey } = options;
  const home = await foundFleet(stateDir, {
    ...(await placeOf(options)),
    ...{ fleet, host, profile, hypervisor: witness !== true, networkKey: networkKey === true },
  });
  session.note(`Fleet ${home.fleet} is founded: ${home.self} has its key and its vote. Files: ${stateDir}.`);
  session.note(`Peers reach it at ${addressesText(home.members.members[0]?.addresses ?? [])}.`);
  const made: MadeToken[] = [];
  if (options.tokens > 0) {
    const { invite } = await import("@berth/agent/fleet/invite");
    const nowMs = session.terminal.nowMs();
    while (made.length < options.tokens) made.push(await invite(stateDir, { ttlMs, nowMs }));
    noteTokens(made, options, session);
  }
  const agent = startAgentUnit(stateDir, session);
  session.note(nextSteps);
  const details = { host: home.self, state_dir: stateDir, agent, tokens: made.map(tokenDetails) };
  const act = { act: "fleet init", target: `fleet/${home.fleet}`, outcome: "done", details } as const;
  await tellActs([act], options, session, home.self);
}

/** Brings this host into the token's fleet, and starts nothing. @throws as the agent's `joinFleet` */
export async function enterFleet(typed: string | undefined, options: JoinOptions, session: Session) {
  const token = await givenToken(typed, session);
  const stateDir = await stateDirOf(options, session);
  const agent = await import("@berth/agent/fleet/join-fleet");
  const role = options.observer === true ? "observer" : options.member === true ? "member" : "voter";
  let told = "";
  const { self, fleet, members } = await agent.joinFleet(stateDir, {
    ...(await placeOf(options)),
    ...{ token, role, release: version, host: options.host },
    hypervisor: options.witness !== true && role !== "observer",
    waitMs: parsePeriod("--wait", options.wait) * 1_000,
    nowMs: session.terminal.nowMs,
    onWaiting: (reason) => {
      if (reason !== told) session.note(`Waiting for the host that made the token: ${reason}`);
      told = reason;
    },
  });
  const others = members.members.map(({ hostId }) => hostId).filter((host) => host !== self);
  const what = options.witness === true ? "witness" : role;
  session.note(`${self} belongs to fleet ${fleet} now, as ${what}, beside ${others.join(", ")}. Files: ${stateDir}.`);
  return { self, fleet, role, stateDir };
}

async function joinFleet(token: string | undefined, options: JoinOptions, session: Session): Promise<void> {
  const { self, fleet, role, stateDir } = await enterFleet(token, options, session);
  const details = { host: self, role, witness: options.witness === true, state_dir: stateDir };
  const unit = startAgentUnit(stateDir, session);
  const act = {
    act: "fleet join",
    target: `fleet/${fleet}`,
    outcome: "done",
    details: { ...details, agent: unit },
  } as const;
  await tellActs([act], options, session, self);
}

function addressesText(addresses: readonly string[]): string {
  return addresses.length === 0 ? "no address: it will dial the others itself" : addresses.join(", ");
}

const nextSteps = `Next, with a token each: \`berth fleet join\` on the other hosts.
Two hosts need a third vote: \`berth witness\` on the storage server, or on any other machine.`;

const initHelp = `
A fleet of two hosts with a witness:
  berth fleet init --tokens 2          on the first host; prints two tokens
  berth fleet join                     on the second host; asks for a token
  berth witness                        on a third machine, such as the storage server
Where systemd has berth-agent.service, the agent is started too. Tokens go to stdout, everything else to stderr. The join listener runs only while tokens are open.
`;
