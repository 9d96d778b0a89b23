import { isAbsolute, join } from "node:path";
import type { Command } from "commander";
import { type ActOptions, addActOption, tellActs } from "../act-answer.ts";
import type { Session } from "../session.ts";
import { startAgentUnit } from "./agent-unit.ts";
import { recordDone } from "./fleet-knowledge.ts";
import { addFleetOptions, type FleetOptions, stateDirOf } from "./fleet-options.ts";
import { addPassphraseOptions, newPassphrase, oldPassphrase, type PassphraseOptions } from "./passphrase.ts";

type BackupOptions = FleetOptions & ActOptions & PassphraseOptions;

export function defineBackupCommands(fleet: Command, session: Session): void {
  const backup = fleet.command("backup").argument("<file>", "a file that is not there yet");
  addPassphraseOptions(addFleetOptions(addActOption(backup)))
    .summary("write what makes this host a member into a file")
    .description("Writes this host's keys, its fleet's list, pushed policy and audit trail into a file.")
    .addHelpText("after", backupHelp)
    .action((file: string, options: BackupOptions) => backUp(file, options, session));
  addFleetOptions(addActOption(fleet.command("restore").argument("<file>", "as `berth fleet backup` wrote it")))
    .summary("make this machine the host of a backup")
    .description("Makes this machine the host of a backup. Its store begins empty, so no guest can run twice for it.")
    .option("--passphrase-file <file>", "the first line of this file opens it (otherwise it is asked for)")
    .addHelpText("after", restoreHelp)
    .action((file: string, options: BackupOptions) => restore(file, options, session));
}

async function backUp(file: string, options: BackupOptions, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  const { backUpHost } = await import("@berth/agent/fleet/host-backup");
  const path = isAbsolute(file) ? file : join(process.cwd(), file);
  const passphrase = await newPassphrase(options, session);
  const { fleet, host } = await backUpHost(stateDir, { file: path, nowMs: session.terminal.nowMs(), passphrase });
  await recordDone("fleet backup", { reason: path }, options, session);
  session.note(
    `${path} has what makes ${host} a member of ${fleet}. Keep it on another machine, and from other people.`,
  );
  const details = { host, kept_in: path, sealed: passphrase !== undefined };
  await tellActs([{ act: "fleet backup", target: `fleet/${fleet}`, outcome: "done", details }], options, session, host);
}

async function restore(file: string, options: BackupOptions, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  const { restoreHost } = await import("@berth/agent/fleet/host-backup");
  const passphrase = () => oldPassphrase(options, session);
  const { fleet, host, at } = await restoreHost(stateDir, { file, passphrase });
  await recordDone("fleet restore", { reason: `the backup of ${at}` }, options, session);
  session.note(`This machine is ${host} of fleet ${fleet}, as it was at ${at}. Files: ${stateDir}.`);
  const details = { host, state_dir: stateDir, agent: startAgentUnit(stateDir, session) };
  await tellActs(
    [{ act: "fleet restore", target: `fleet/${fleet}`, outcome: "done", details }],
    options,
    session,
    host,
  );
}

const backupHelp = `
Left out are the store of the protocol, which is true at one moment only, guests and their disks, and /etc/berth.
The agent may run meanwhile.
`;
const restoreHelp = `
The old machine must be off for good: where systemd has its unit, the agent starts at once.
The fleet takes the host back by itself where the host with the fleet key runs. Where all hosts were lost, begin with
one that has the fleet key: docs/recovery.md has the steps.
`;
