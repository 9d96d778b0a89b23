import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { programFault } from "@berth/runtime/config/disk-fence";
import { type Command, Option } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addConfirmOption, type ConfirmOptions, confirmAction } from "../core/confirm.ts";
import { addOperatorOption, prepare, requesterName } from "../core/operation.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import { type Allowances, planMaintenance } from "../maintenance/plan-maintenance.ts";
import { programWords } from "../maintenance/program-words.ts";
import { runMaintenance } from "../maintenance/run-maintenance.ts";
import { servedStoreWarnings } from "../maintenance/served-stores.ts";
import { currentSlot, Slot } from "../maintenance/slot.ts";
import { showPlans } from "../migration/plan-moves.ts";
import {
  addOutcomeOption,
  type CommandOutcome,
  type OutcomeOptions,
  printOutcomes,
  wantsData,
} from "../output/outcomes.ts";
import { requireRealHost } from "../shutdown/systemctl.ts";

interface Options extends AgentOptions, OutcomeOptions, ConfirmOptions, Allowances {
  readonly reboot?: true;
  readonly ifNeeded?: true;
  readonly dryRun?: true;
  readonly release?: true;
  readonly timeout: string;
  readonly stepTimeout: string;
  readonly operator?: string;
}

/** Debian's packages create this file when an update takes effect only after a reboot. */
const rebootRequired = "/run/reboot-required";

export function define(command: Command, session: Session): void {
  command
    .argument("[command...]", "after --: the program to run on the drained host, with its arguments")
    .option("--reboot", "reboot the host after the command")
    .option("--if-needed", `reboot only if ${rebootRequired} exists; see below`)
    .option("--allow-restart", "restart guests that cannot migrate live on another host")
    .option("--allow-stop", "shut down guests that no other host can run")
    .option("--timeout <period>", "how long to wait for the slot", "1d")
    .option("--step-timeout <period>", "time for each of drain, command, reboot and check", "30m")
    .option("-n, --dry-run", "only check, and show how each guest would move")
    .addOption(
      new Option("--release", "free the slot after a failure, from any host").conflicts([
        "reboot",
        "ifNeeded",
        "dryRun",
      ]),
    );
  addAgentOptions(addOutcomeOption(addOperatorOption(addConfirmOption(command))))
    .addHelpText("after", help)
    .action((_operands: readonly string[], options: Options) => {
      const { words, withheld } = programWords(command.parent?.args.slice(1) ?? [], command);
      if (withheld.length > 0)
        session.note(
          `warning: ${withheld.join(", ")} went to Berth, not to ${words[0]}. Write Berth's options first, then --, then the program.`,
          "yellow",
        );
      if (options.release && words.length > 0) throw new CliError("USAGE", "--release takes no command or host");
      return options.release ? release(options, session) : maintain(words, options, session);
    });
}

async function maintain(words: readonly string[], options: Options, session: Session): Promise<void> {
  const { reboot = false, ifNeeded = false, dryRun = false, operator = requesterName(session) } = options;
  const [waitSeconds, stepSeconds] = [
    parsePeriod("--timeout", options.timeout),
    parsePeriod("--step-timeout", options.stepTimeout),
  ];
  if (stepSeconds < 1 || stepSeconds > 7 * 86_400)
    throw new CliError("USAGE", `--step-timeout: "${options.stepTimeout}" is not between 1s and 7d`);
  if (words[0] !== undefined) requireProgram(words[0], session);
  else if (!reboot && !dryRun) throw new CliError("USAGE", "give --reboot, a command after --, or both");
  // Migrations and updates load the host, and one slow response must not fail the run.
  const client = await connect(options, session, { deadlineMs: 60_000 });
  const { asSeenBy: host } = await client.status();
  const report = (outcome: CommandOutcome["outcome"]) =>
    printOutcomes(
      [{ act: "maintain", target: `host/${host}`, outcome, details: { operator } }],
      options,
      session,
      host,
    );
  const isNeeded = () => !ifNeeded || existsSync(rebootRequired);
  if (!isNeeded() && !(reboot && words.length > 0)) {
    session.note(`${host} needs no reboot: ${rebootRequired} does not exist.`);
    return report("unchanged");
  }
  const used = (await client.list("hosts")).items.flatMap(({ stores = [] }) => stores.map(({ name }) => name));
  const served = await servedStoreWarnings(host, used);
  for (const text of served) session.note(`warning: ${text}.`, "yellow");
  if (dryRun) {
    await showPlans((await planMaintenance(client, operator, options)).moves, options, session);
    return session.note(
      served.length === 0
        ? `The fleet can do without ${host}.`
        : `The guests may need the storage of ${host}. The other checks pass.`,
    );
  }
  if (reboot) await requireRealHost(options, session);
  await confirmAction(
    [`${host} will wait for its turn, and move its guests away${reboot ? " for a reboot" : ""}.`],
    options,
    session,
  );
  const needsReboot = () => reboot && isNeeded();
  const run = { ...options, words, needsReboot, waitSeconds, stepSeconds, operator, printsData: wantsData(options) };
  if ((await runMaintenance(client, run, session)) === "rebooting") return report("asked");
  const isDrained = (await client.status()).items[0]?.draining === true;
  session.note(
    `The slot is free. ${host} ${isDrained ? "stays drained until `berth undrain`" : "accepts guests again"}.`,
  );
  await report("done");
}

/** A mistyped command must not cost a drain, nor block the other hosts. */
function requireProgram(program: string, { terminal }: Session): void {
  const directories = program.includes("/") ? [""] : (terminal.environment.PATH ?? "/usr/bin:/bin").split(":");
  if (directories.some((directory) => programFault(resolve(directory, program)) === undefined)) return;
  throw new CliError("NOT_FOUND", `there is no program "${program}" on this host`, {
    remedy: "The command runs without a shell. For several commands, write: -- sh -c 'FIRST && SECOND'",
  });
}

async function release(options: Options, session: Session): Promise<void> {
  const client = await connect(options, session);
  const { operator = requesterName(session) } = options;
  const [slot, { asSeenBy }] = [await currentSlot(client), await client.status()];
  // Without a quorum, this host's copy of the slot proves nothing.
  await prepare(client, { command: { kind: "maintenance", step: "free", run: 0, operator }, operator });
  if (slot !== undefined) {
    if (slot.problem === undefined)
      await confirmAction(
        [`${slot.host} is still ${slot.step}. Another host may begin its maintenance.`],
        options,
        session,
      );
    await new Slot(client, { operator, run: slot.run, holder: slot.host }, session).write("free");
  }
  session.note(
    slot
      ? `The slot is free. \`berth undrain ${slot.host}\` lets ${slot.host} accept guests again.`
      : "No host has the slot.",
  );
  const outcome = slot ? "done" : "unchanged";
  await printOutcomes(
    [{ act: "maintain --release", target: `host/${slot?.host ?? asSeenBy}`, outcome, details: { operator } }],
    options,
    session,
    asSeenBy,
  );
}

const help = `
Run it on each host, at any time. The host waits for the fleet's one slot, migrates its guests away, runs the command,
reboots, is checked, and accepts guests again. The command is refused (exit code 6) if the quorum or a replica depends
on this host, or if a guest would restart or stop. A failure keeps the slot, so a bad update reaches one host only.

With --reboot and a command, --if-needed always runs the command and then decides on the reboot. Otherwise nothing
happens unless a reboot is required.
`;
