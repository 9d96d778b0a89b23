import type { PromiseReport } from "@berth/agent/converge/pass-report";
import type { GuestItem } from "@berth/agent/status/items/status-items";
import type { Command } from "commander";
import { type PassRequest, runPass } from "../converge/pass-command.ts";
import { type AgentOptions, addSocketOption, connect, isInFleet } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { abbreviateList } from "../core/confirm.ts";
import { addOutputOptions, addPassOptions, listed, outputChoice, type PassOptions } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { fleetPlanNotes, fleetPlanView } from "../views/fleet-plan-view.ts";
import { planColumns } from "../views/pass-view.ts";

type Options = PassOptions &
  AgentOptions &
  OutputChoice & { readonly fleet?: true; readonly without?: readonly string[] };

export function define(command: Command, session: Session): void {
  command.argument("[file...]", "policy files (default: the configured policy)");
  addSocketOption(addPassOptions(addOutputOptions(command)))
    .option("--fleet", "show only the failover plan of the whole fleet")
    .option("--without <host>", "show the failover plan for the loss of these hosts (comma-separated)", listed)
    .addHelpText("after", help)
    .action((files: string[], options: Options) => plan(files, options, session));
}

async function plan(files: readonly string[], options: Options, session: Session): Promise<void> {
  const isFleetOnly = options.fleet === true || options.without !== undefined;
  if (isFleetOnly) {
    if (files.length === 0) return showFleet(options, session);
    throw new CliError("USAGE", "--fleet and --without query the running fleet: they take no policy file");
  }
  const pass = {
    files,
    options,
    dryRun: true,
    ignoreLocks: true,
    verbosity: "quiet",
    columns: planColumns,
    printReports: false,
  } as const;
  if (files.length > 0) return runPass({ ...pass, ...(await leftToOthers(options, session)) }, session);
  // Machine-readable output contains only this host's plan.
  if (options.output !== "table" || !(await isInFleet(options, session))) return runPass(pass, session);
  const fleet = await queryFleet(options, session);
  if (fleet === undefined) {
    await runPass(pass, session);
    return session.note("The fleet's plan is not shown: no agent answers here.");
  }
  if (!fleet.isWitness) await runPass({ ...pass, elsewhere: fleet.elsewhere }, session);
  await showFleet(options, session, "\n");
}

/** A user who may not ask the agent gets the plan of a standalone host, with a note that says so. */
async function leftToOthers(options: Options, session: Session): Promise<Pick<PassRequest, "elsewhere">> {
  if (options.embedded || options.uri !== undefined) return {};
  const names = [...((await queryFleet(options, session).catch(() => undefined))?.away ?? [])];
  if (names.length === 0) return {};
  session.note(
    `Not planned here, because stopped or on another host: ${abbreviateList(names)}. \`berth policy push FILE --dry-run\` covers the whole fleet.`,
  );
  return { elsewhere: new Map(names.map((name) => [name, []])) };
}

/** Returns undefined if the agent is unreachable. */
async function queryFleet(options: Options, session: Session) {
  try {
    const client = await connect(options, session);
    const [hosts, guests, promises] = await Promise.all([
      client.list("hosts"),
      client.list("guests"),
      client.list("promises"),
    ]);
    const isLeftAlone = ({ owner, stopped }: GuestItem) =>
      stopped !== undefined || (owner !== null && owner !== hosts.asSeenBy);
    const away = new Set(guests.items.filter(isLeftAlone).map(({ name }) => name));
    const waiting = promises.items.filter(({ kind, name }) => kind === "guest" && away.has(name));
    const elsewhere = new Map(waiting.map(({ name, pending }) => [name, pending as PromiseReport["pending"]]));
    return { isWitness: hosts.items.some(({ self, hypervisor }) => self && !hypervisor), away, elsewhere };
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "AGENT_UNREACHABLE") return undefined;
    throw error;
  }
}

async function showFleet(options: Options, session: Session, before = ""): Promise<void> {
  const client = await connect(options, session);
  const without = options.without ?? [];
  const { asSeenBy, items } = await client.list("hosts");
  const known = items.map(({ name }) => name);
  const word = without.find((host) => !known.includes(host));
  if (word !== undefined)
    throw new CliError("NOT_FOUND", `the fleet of ${asSeenBy} has no host "${word}"`, { unknown: { word, known } });
  const { fleetPlan } = await import("@berth/agent/status/views/fleet-plan");
  const found = fleetPlan(await client.snapshot(), await client.books(), without);
  if (found.guests.length > 0 || options.output !== "table") {
    session.data(before);
    const extra = { without, voters: found.voters };
    await session.list(fleetPlanView(found, without), found.guests, outputChoice(options), { asSeenBy, extra });
  }
  for (const note of fleetPlanNotes(found, without)) session.note(note);
}

const help = `
Inspects the hypervisors and changes nothing. EFFECT says what each step disturbs:
  live         takes effect immediately, disturbs nothing but what the promise asks for
  next boot    changes the definition; a running guest gets the change at its next start
  restart      the guest loses its memory and boots again
  network cut  guests on the network lose it
An empty plan means that every promise is kept.

In a fleet the second table shows where each guest would fail over, based on the hosts' current status:
  berth plan --without h2      where h2's guests would go, and which ones no other host could run
`;
