import { isAbsolute, join } from "node:path";
import type { Command } from "commander";
import type { Session } from "../core/session.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { startAgentUnit } from "./agent-unit.ts";
import { addFleetOptions, type FleetOptions, stateDirOf } from "./fleet-options.ts";
import { addPassphraseOptions, newPassphrase, oldPassphrase, type PassphraseOptions } from "./passphrase.ts";
import { recordDone } from "./preconditions.ts";

type BackupOptions = FleetOptions & OutcomeOptions & PassphraseOptions;

export function defineBackupCommands(fleet: Command, session: Session): void {
  const backup = fleet.command("backup").argument("<file>", "a file that does not exist yet");
  addPassphraseOptions(addFleetOptions(addOutcomeOption(backup)))
    .summary("back up this host's membership to a file")
    .description("Writes this host's keys, member list, pushed policy and audit trail to a file.")
    .addHelpText("after", backupHelp)
    .action((file: string, options: BackupOptions) => backUp(file, options, session));
  addFleetOptions(
    addOutcomeOption(fleet.command("restore").argument("<file>", "a file written by `berth fleet backup`")),
  )
    .summary("restore a host's membership from a backup")
    .description(
      "Restores a host's identity and membership on this machine. Its store starts empty, so the restore cannot cause split brain.",
    )
    .option("--passphrase-file <file>", "read the passphrase from the first line of this file (default: prompt for it)")
    .addHelpText("after", restoreHelp)
    .action((file: string, options: BackupOptions) => restore(file, options, session));
}

async function backUp(file: string, options: BackupOptions, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  const { backUpHost } = await import("@berth/agent/membership/host-backup");
  const path = isAbsolute(file) ? file : join(process.cwd(), file);
  const passphrase = await newPassphrase(options, session);
  const { fleet, host } = await backUpHost(stateDir, { file: path, nowMs: session.terminal.nowMs(), passphrase });
  await recordDone("fleet backup", { reason: path }, options, session);
  session.note(
    `${path} contains the keys and membership of ${host} in fleet ${fleet}. Store it securely on another machine.`,
  );
  const details = { host, kept_in: path, sealed: passphrase !== undefined };
  await printOutcomes(
    [{ act: "fleet backup", target: `fleet/${fleet}`, outcome: "done", details }],
    options,
    session,
    host,
  );
}

async function restore(file: string, options: BackupOptions, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  const { restoreHost } = await import("@berth/agent/membership/host-backup");
  const passphrase = () => oldPassphrase(options, session);
  const { fleet, host, at } = await restoreHost(stateDir, { file, passphrase });
  await recordDone("fleet restore", { reason: `the backup of ${at}` }, options, session);
  session.note(`This machine is ${host} of fleet ${fleet}, as it was at ${at}. Files: ${stateDir}.`);
  const details = { host, state_dir: stateDir, agent: startAgentUnit(stateDir, session) };
  await printOutcomes(
    [{ act: "fleet restore", target: `fleet/${fleet}`, outcome: "done", details }],
    options,
    session,
    host,
  );
}

const backupHelp = `
The backup excludes the protocol store, which must never be rolled back, guests and their disks, and /etc/berth.
The agent may keep running.
`;
const restoreHelp = `
The old machine must be permanently off: if the systemd unit is installed, the agent starts immediately.
Join tokens in the backup are revoked.
The fleet readmits the host automatically while a host with the fleet key is running. If all hosts were lost, start
with one that has the fleet key: see docs/failures.md, "Backup and recovery".
`;
