import { setTimeout as delay } from "node:timers/promises";
import { splitList } from "@berth/model/typed-list";
import { readFailure, readUtf8 } from "@berth/runtime/state/read-file";
import type { ControlRequest } from "@berth/sandbox/control";
import { type Command, Option } from "commander";
import { CliError } from "../core/cli-error.ts";
import { choiceOption } from "../core/options.ts";
import type { Session } from "../core/session.ts";

export function define(command: Command, session: Session): void {
  command.addHelpText("after", help);
  defineUp(command, session);
  defineFaults(command, session);
  defineViews(command, session);
  command
    .command("guard", { hidden: true })
    .description("clean up after a simulation; started by the simulation itself")
    .action(async () => {
      const { runGuardian } = await import("@berth/sandbox/guardian");
      await runGuardian(process.stdin);
    });
}

interface DirectoryOption {
  readonly dir?: string;
}

interface UpOptions extends DirectoryOption {
  readonly hosts: number;
  readonly guests: number;
  readonly profile: string;
  readonly policy?: string;
  readonly watchdog?: true;
  readonly detach?: true;
}

/** With more agents than this on one machine, startup times out. */
const hostsMax = 20;

function defineUp(command: Command, session: Session): void {
  withDirectory(command.command("up"))
    .summary("start a fleet and show it")
    .description("Starts a fleet of real agents on this machine and shows it until Ctrl-C or `berth sim down`.")
    .addOption(countOption("-n, --hosts <count>", "hosts", hostsMax).default(5))
    .addOption(countOption("--guests <count>", "number of guests, which may run on any host", 100).default(4))
    .addOption(
      choiceOption("--profile <name>", "timing profile: how quickly a host is considered failed", [
        "fast",
        "lan",
        "lan-guarded",
      ]).default("lan-guarded"),
    )
    .option("--watchdog", "use the profile lan-watchdog, which allows for slow watchdog devices")
    .option("--policy <file>", "policy for every host, instead of --guests; classes h1, h2, ... name the hosts")
    .option("--detach", "return once every guest runs, and leave the fleet running")
    .action((options: UpOptions) => up(options, session));
}

async function up(options: UpOptions, session: Session): Promise<void> {
  const { simulationDirectory } = await import("@berth/sandbox/simulation-directory");
  const { detachSimulation, runSimulation } = await import("../simulation/run-simulation.ts");
  const { profileOf } = await import("@berth/sandbox/host-files");
  const { guestsPolicy, hostNames } = await import("@berth/sandbox/simulation-plan");
  const directory = simulationDirectory(options.dir);
  const policy = options.policy === undefined ? guestsPolicy(options.guests) : readPolicyFile(options.policy);
  const { hosts, profile, watchdog = false } = options;
  // A custom policy may promise its own `default` network.
  const defaultNetwork = options.policy === undefined;
  profileOf({ profile, watchdog });
  if (options.detach !== true) {
    return runSimulation(
      { hosts: hostNames(hosts), profile, watchdog, policy, defaultNetwork, folder: directory, startMs: guestStartMs },
      session,
    );
  }
  const source = options.policy === undefined ? ["--guests", String(options.guests)] : ["--policy", options.policy];
  const given = ["--hosts", String(hosts), "--profile", profile, ...(watchdog ? ["--watchdog"] : [])];
  return detachSimulation(directory, [...given, ...source], session);
}

/** Simulated start delay, matching the time that a small real guest takes to execute its first instruction. */
const guestStartMs = 300;

function readPolicyFile(file: string): string {
  try {
    return readUtf8(file, "policy", { allowPipe: true });
  } catch (cause) {
    throw new CliError("NO_POLICY", `${file} cannot be read: ${readFailure(cause)}`, { cause });
  }
}

function defineFaults(command: Command, session: Session): void {
  const fault = (usage: string, summary: string) =>
    withDirectory(command.command(usage)).summary(summary).description(summary);
  fault("partition <groups>", "groups of hosts that can reach only each other: h1,h2|h3,h4,h5").action(
    (groups: string, options: DirectoryOption) =>
      sendControl({ kind: "partition", groups: groupsIn(groups) }, options, session),
  );
  fault("cut <host> <other>", "cut the link between two hosts")
    .option("--one-way", "drop only the traffic from the first to the second")
    .action((from: string, to: string, options: DirectoryOption & { readonly oneWay?: true }) =>
      sendControl({ kind: "cut", from, to, oneWay: options.oneWay === true }, options, session),
    );
  fault("heal", "restore all cut links").action((options: DirectoryOption) =>
    sendControl({ kind: "heal" }, options, session),
  );
  fault("kill <host>", "cut a host's power: its agent, dead-man and guests stop")
    .addOption(new Option("--agent", "kill -9 its agent only").conflicts("deadMan"))
    .option("--dead-man", "kill -9 its dead-man only")
    .action((host: string, options: DirectoryOption & { readonly agent?: true; readonly deadMan?: true }) => {
      const what = options.agent === true ? "agent" : options.deadMan === true ? "dead-man" : "power";
      return sendControl({ kind: "kill", host, what }, options, session);
    });
  fault("start <host>", "restore a host's power").action((host: string, options: DirectoryOption) =>
    sendControl({ kind: "start", host }, options, session),
  );
  fault("freeze <host>", "freeze a host's agent (SIGSTOP)")
    .option("--all", "freeze its dead-man too")
    .option("--for <time>", "thaw it after this time, such as 60s", secondsOf)
    .action((host: string, options: DirectoryOption & { readonly all?: true; readonly for?: number }) => {
      const { all = false, for: forSeconds } = options;
      return sendControl(
        { kind: "freeze", host, all, ...(forSeconds === undefined ? {} : { forSeconds }) },
        options,
        session,
      );
    });
  fault("thaw <host>", "resume a frozen host").action((host: string, options: DirectoryOption) =>
    sendControl({ kind: "thaw", host }, options, session),
  );
  fault("down", "stop the simulation and clean up").action(async (options: DirectoryOption) => {
    const { simulationDirectory } = await import("@berth/sandbox/simulation-directory");
    const { waitForEnd } = await import("../simulation/run-simulation.ts");
    await sendControl({ kind: "down" }, options, session);
    await waitForEnd(simulationDirectory(options.dir));
  });
}

function defineViews(command: Command, session: Session): void {
  withDirectory(command.command("status"))
    .summary("show the fleet once")
    .description("Shows the fleet once.")
    .addOption(choiceOption("-o, --output <format>", "output format", ["table", "json"]).default("table"))
    .option("--lines <count>", "number of recent events to show", (text) => countOf("--lines", text, 2_000), 15)
    .action(async (options: DirectoryOption & { readonly output: "table" | "json"; readonly lines: number }) => {
      const { simulationDirectory } = await import("@berth/sandbox/simulation-directory");
      const { statusOf } = await import("../simulation/run-simulation.ts");
      const { renderSimulation } = await import("../simulation/simulation-view.ts");
      const { simulationJson } = await import("../simulation/simulation-json.ts");
      const status = await statusOf(simulationDirectory(options.dir));
      const view = {
        paint: session.paint,
        degraded: true,
        timelineLines: options.lines,
        columns: session.terminal.stdout.columns ?? 200,
      };
      session.data(options.output === "json" ? simulationJson(status) : renderSimulation(status, view));
    });
  withDirectory(command.command("watch"))
    .summary("watch the fleet and its events until Ctrl-C")
    .description("Shows the fleet and its events until Ctrl-C or until the simulation ends.")
    .action((options: DirectoryOption) => watch(options, session));
}

async function watch(options: DirectoryOption, session: Session): Promise<void> {
  const { simulationDirectory } = await import("@berth/sandbox/simulation-directory");
  const { statusOf } = await import("../simulation/run-simulation.ts");
  const { SandboxError } = await import("@berth/sandbox/sandbox-error");
  const { openScreen, refreshMs } = await import("../simulation/simulation-screen.ts");
  const directory = simulationDirectory(options.dir);
  let status = await statusOf(directory);
  const interrupted = session.terminal.interruptSignal();
  const screen = openScreen(session, "Ctrl-C ends the view, not the simulation");
  try {
    for (let printedMs = -1; !interrupted.aborted; ) {
      screen.show(status);
      for (const line of status.story.filter(({ atMs }) => atMs > printedMs)) screen.printEvent(line);
      printedMs = status.story.at(-1)?.atMs ?? printedMs;
      await delay(refreshMs);
      status = await statusOf(directory);
    }
  } catch (error) {
    // The view ends normally when the simulation stops.
    if (!(error instanceof SandboxError) || error.code !== "SIMULATION_ABSENT") throw error;
  } finally {
    screen.close();
  }
}

async function sendControl(request: ControlRequest, { dir }: DirectoryOption, session: Session): Promise<void> {
  const { requestSimulation } = await import("@berth/sandbox/control");
  const { runningSimulation, simulationDirectory } = await import("@berth/sandbox/simulation-directory");
  const response = await requestSimulation(runningSimulation(simulationDirectory(dir)).controlSocket, request);
  if (response.kind === "done") {
    session.data(`${response.did}\n`);
    session.note(`  Watch: ${response.look}.`);
    return;
  }
  if (response.kind === "status") return;
  const { word, known, why } = response;
  throw new CliError(word === undefined ? "SIMULATION_REFUSED" : "NOT_FOUND", why, {
    ...(word === undefined || known === undefined ? {} : { unknown: { word, known } }),
  });
}

function withDirectory(command: Command): Command {
  return command.option("--dir <dir>", "directory of the simulation (default: one in the temporary directory)");
}

function groupsIn(text: string): readonly (readonly string[])[] {
  const groups = text.split("|").map(splitList);
  const names = groups.flat();
  if (groups.some(({ length }) => length === 0))
    throw new CliError("USAGE", `"${text}" is not a partition such as h1,h2|h3,h4,h5`);
  const duplicate = names.find((name, index) => names.indexOf(name) !== index);
  if (duplicate !== undefined) throw new CliError("USAGE", `${duplicate} is named twice in "${text}"`);
  return groups;
}

function countOption(flags: string, description: string, max: number): Option {
  return new Option(flags, description).argParser((text: string) => countOf(flags, text, max));
}

function countOf(flags: string, text: string, max: number): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= 1 && count <= max) return count;
  throw new CliError("USAGE", `${flags} must be a number from 1 to ${max}, not "${text}"`);
}

function secondsOf(text: string): number {
  const match = /^(?<count>\d+(?:\.\d+)?)(?<unit>s|m)?$/.exec(text);
  if (match?.groups?.count === undefined) throw new CliError("USAGE", `"${text}" is not a duration such as 60s or 2m`);
  return Number(match.groups.count) * (match.groups.unit === "m" ? 60 : 1);
}

const help = `
In one terminal:   berth sim up -n 5
In another one:    berth sim kill h2; berth sim start h2; berth sim partition 'h1,h2|h3,h4,h5'; berth sim heal

Agents and dead-man daemons are real processes with real connections on loopback; the hypervisors are simulated. Query
any agent with berth status --config DIR/h1/config.yaml, where DIR is the value of --dir, by default berth-sim-UID in
the temporary directory. Logs stay there until the next simulation starts.

Stopping \`berth sim up\`, with Ctrl-C or kill -9, stops the whole fleet.
`;
