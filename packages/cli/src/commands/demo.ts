import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { exitCodes } from "../core/exit-code.ts";
import type { Session } from "../core/session.ts";
import { examplePolicy } from "../example-policy.ts";
import { ownName } from "../own-name.ts";

interface DemoOptions {
  readonly stateDir?: string;
  readonly oneHost?: true;
  readonly stay?: true;
}

export function define(command: Command, session: Session): void {
  command
    .option("--one-host", "only the single-host part, in full")
    .option("--stay", "leave the fleet running at the end, with its live view, until Ctrl-C")
    .option(
      "--state-dir <dir>",
      "state directory for the single-host part (default: a temporary directory, removed at the end)",
    )
    .addHelpText("after", help)
    .action((options: DemoOptions) => demonstrate(options, session));
}

async function demonstrate({ stateDir, oneHost, stay }: DemoOptions, session: Session): Promise<void> {
  const directory = stateDir ?? mkdtempSync(join(tmpdir(), "berth-demo-"));
  try {
    await showSteps(directory, oneHost === true, session);
    if (oneHost !== true) await showFleet(join(directory, "fleet"), stay === true, session);
  } finally {
    if (stateDir === undefined) rmSync(directory, { recursive: true, force: true });
  }
}

async function showFleet(directory: string, stay: boolean, session: Session): Promise<void> {
  const { demonstrateFleet, startDemonstrationFleet } = await import("../simulation/fleet-demonstration.ts");
  const { followSimulation } = await import("../simulation/run-simulation.ts");
  const { simulationDirectory } = await import("@berth/sandbox/simulation-directory");
  session.note("");
  session.note("# Three hosts, three guests: real agents over libp2p, on simulated hypervisors", "bold");
  session.note(
    `$ ${ownName} sim up -n 3 --guests 3 --profile fast${stay ? "" : "    (with faults injected by berth sim)"}`,
    "cyan",
  );
  const simulation = await startDemonstrationFleet(stay ? simulationDirectory(undefined) : directory, session);
  const interrupted = session.terminal.interruptSignal();
  interrupted.addEventListener("abort", () => void simulation.down());
  try {
    await demonstrateFleet(simulation, session);
    if (stay) await followSimulation(simulation, session);
    else
      session.note(
        `\nTry it: \`${ownName} sim up\` in one terminal, \`${ownName} sim kill h2\` in another; \`${ownName} sim --help\`.`,
      );
  } finally {
    await simulation.down();
  }
}

interface DemoStep {
  readonly title: string;
  readonly argv: readonly string[];
  readonly afterwards?: string;
}

async function showSteps(directory: string, allSteps: boolean, session: Session): Promise<void> {
  const hostArgs = ["--embedded", "--state-dir", directory];
  const policy = shortPath(examplePolicy);
  const steps = demoSteps(policy, hostArgs);
  // In the full demo, `check` and `plan` are enough to introduce policy; the fleet part shows the result.
  for (const { title, argv, afterwards } of allSteps ? steps : steps.slice(0, 2)) {
    session.note("");
    session.note(`# ${title}`, "bold");
    session.note(`$ ${ownName} ${argv.join(" ")}`, "cyan");
    const exitCode = await session.run(argv);
    if (exitCode !== exitCodes.fine) {
      throw new CliError("DEMO_FAILED", `this step failed with exit code ${exitCode}`, {
        remedy: "See the error output above.",
      });
    }
    if (afterwards !== undefined) session.note(afterwards);
  }
}

function demoSteps(policy: string, hostArgs: readonly string[]): readonly DemoStep[] {
  return [
    { title: `The policy is in ${policy}. Is it valid?`, argv: ["check", policy] },
    { title: "What would change on this host?", argv: ["plan", policy, ...hostArgs] },
    { title: "Apply the policy.", argv: ["converge", policy, ...hostArgs] },
    { title: "Which guests exist now?", argv: ["get", "guests", "-f", policy, ...hostArgs] },
    { title: "And which networks?", argv: ["get", "networks", "-f", policy, ...hostArgs] },
    {
      title: "Apply it again: every promise is kept, so nothing is changed or printed.",
      argv: ["converge", policy, ...hostArgs],
      afterwards: "(exit code 0)",
    },
  ];
}

function shortPath(path: string): string {
  const fromHere = relative(process.cwd(), path);
  return fromHere.startsWith("..") ? path : fromHere;
}

const help = `
The demo touches nothing outside its own directory, and does not use libvirt or your guests. \`npm start\` runs it, and
\`npm start -- --stay\` leaves the fleet running so that you can experiment from another terminal.
`;
