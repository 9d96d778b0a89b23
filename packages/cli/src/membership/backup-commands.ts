import { statSync } from "node:fs";
import { hostname } from "node:os";
import { isAbsolute, join, resolve } from "node:path";
import type { Command } from "commander";
import { requireKey } from "../backups/source-options.ts";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { startAgentUnit } from "./agent-unit.ts";
import { addFleetOptions, type FleetOptions, stateDirOf } from "./fleet-options.ts";
import { addPassphraseOptions, newPassphrase, oldPassphrase, type PassphraseOptions } from "./passphrase.ts";
import { recordDone } from "./preconditions.ts";

type BackupOptions = FleetOptions &
  OutcomeOptions &
  PassphraseOptions & { readonly keyFile?: string; readonly host?: string };

export function defineBackupCommands(fleet: Command, session: Session): void {
  const backup = fleet.command("backup").argument("<file>", "a file that does not exist yet");
  addPassphraseOptions(addFleetOptions(addOutcomeOption(backup)))
    .summary("back up this host's membership to a file")
    .description(
      "Writes this host's keys, member list, policy, audit trail, state records, stops and configuration to a file.",
    )
    .addHelpText("after", backupHelp)
    .action((file: string, options: BackupOptions) => backUp(file, options, session));
  addFleetOptions(
    addOutcomeOption(
      fleet.command("restore").argument("<file>", "a file written by `berth fleet backup`, or the backup directory"),
    ),
  )
    .summary("restore a host's membership from a backup")
    .description(
      "Restores a host's identity and membership on this machine. Its store starts empty, so the restore cannot cause split brain.",
    )
    .option("--passphrase-file <file>", "read the passphrase from the first line of this file (default: prompt for it)")
    .option("--key-file <file>", "for a backup directory: the key file of `berth backup setup`")
    .option("--host <name>", "for a backup directory: the host that this machine becomes (default: its host name)")
    .addHelpText("after", restoreHelp)
    .action((file: string, options: BackupOptions) => restore(file, options, session));
}

async function backUp(file: string, options: BackupOptions, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  const { backUpHost } = await import("@berth/fleet/membership/host-backup");
  const path = isAbsolute(file) ? file : join(process.cwd(), file);
  const passphrase = await newPassphrase(options, session);
  const { readFollowed } = await import("@berth/host-policy/rollout/followed-policy");
  const { fleet, host, hasStops, skipped } = await backUpHost(stateDir, {
    file: path,
    nowMs: session.terminal.nowMs(),
    passphrase,
    configFile: namedConfig(options, session),
    followsPush: typeof readFollowed(stateDir)?.path === "string",
    stops: await stopsOfAgent(stateDir, options, session),
  });
  if (!hasStops)
    session.note("The backup lacks the stops, because neither the agent nor its store can be read. Repeat it later.");
  if (skipped.length > 0)
    session.note(`These files are unreadable or too large, and are not saved: ${skipped.join(", ")}`);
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
  const { restoreHost } = await import("@berth/fleet/membership/host-backup");
  // A restore into another state directory, such as a trial, must not reconfigure this machine.
  const namedStateDir = options.stateDir ?? session.terminal.environment.BERTH_STATE_DIR;
  const isElsewhere = Boolean(namedStateDir) && namedStateDir !== "/var/lib/berth";
  const { fleet, host, at, stateDir, hasGuests, setAside } = await restoreHost({
    file,
    passphrase: () => oldPassphrase(options, session),
    ...(await fromDirectory(file, options, session)),
    stateDir: () => stateDirOf(options, session),
    configFile: namedConfig(options, session) ?? (isElsewhere ? null : undefined),
  });
  await recordDone("fleet restore", { reason: `the backup of ${at}` }, options, session);
  session.note(`This machine is ${host} of fleet ${fleet}, as it was at ${at}. Files: ${stateDir}.`);
  if (!hasGuests) session.note(olderBackupNote);
  if (setAside.length > 0)
    session.note(
      `These saved configuration files were not installed; compare them with this machine's: ${setAside.join(", ")}`,
    );
  const details = { host, state_dir: stateDir, agent: startAgentUnit(stateDir, session) };
  await printOutcomes(
    [{ act: "fleet restore", target: `fleet/${fleet}`, outcome: "done", details }],
    options,
    session,
    host,
  );
}

async function fromDirectory(directory: string, { keyFile, host }: BackupOptions, session: Session) {
  if (keyFile === undefined) {
    if (host === undefined && !statSync(directory, { throwIfNoEntry: false })?.isDirectory()) return {};
    throw new CliError("USAGE", "a restore from a backup directory needs --key-file", {
      remedy: "Name the key file of `berth backup setup`.",
    });
  }
  const [key, { readHostBackup }] = [
    await requireKey(keyFile),
    await import("@berth/agent/commands/backups/host-backups"),
  ];
  const warn = (problem: string) => session.note(`warning: ${problem}.`, "yellow");
  return { read: () => readHostBackup(resolve(directory), key, host ?? hostname().split(".")[0] ?? "", warn) };
}

function namedConfig({ config }: BackupOptions, session: Session): string | undefined {
  return config ?? session.terminal.environment.BERTH_CONFIG;
}

/** Undefined unless the agent of this state directory responds. */
async function stopsOfAgent(stateDir: string, options: BackupOptions, session: Session) {
  const { openFleetHome } = await import("@berth/fleet/membership/fleet-home");
  const { fleet, self } = openFleetHome(stateDir);
  const snapshot = await connect(options, session)
    .then((client) => client.snapshot())
    .catch(() => undefined);
  return snapshot?.self === self && snapshot.members.fleet === fleet ? (snapshot.claims.stops ?? []) : undefined;
}

const olderBackupNote =
  "This backup has no configuration, state records or stops. Restore /etc/berth yourself. If all machines were lost, guests wait for `berth accept-data`.";
const backupHelp = `
The backup excludes the protocol store, which must never be rolled back, and the guests' disks.
It includes their UEFI variables and TPM state, and the secrets in /etc/berth. The agent may keep running.
`;
const restoreHelp = `
The old machine must be permanently off: if the systemd unit is installed, the agent starts immediately.
Join tokens in the backup are revoked. Configuration files that this machine lacks are installed.
The saved state records and stops apply only if all hosts were lost.
The fleet readmits the host automatically while a host with the fleet key is running. If all hosts were lost, start
with one that has the fleet key: see docs/failures.md#all-machines-are-lost.
`;
