/** `berth fleet key export|import` copy the fleet key, so that the fleet survives the loss of its first host's disk. */
import { isAbsolute, join } from "node:path";
import type { Command } from "commander";
import type { Session } from "../core/session.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { addFleetOptions, type FleetOptions, stateDirOf } from "./fleet-options.ts";
import { addPassphraseOptions, newPassphrase, oldPassphrase, type PassphraseOptions } from "./passphrase.ts";
import { recordDone } from "./preconditions.ts";

type KeyOptions = FleetOptions & OutcomeOptions & PassphraseOptions;

export function defineKeyCommands(fleet: Command, session: Session): void {
  const key = fleet
    .command("key")
    .summary("export or import the fleet key")
    .description("Exports or imports the fleet key, which signs the member list.")
    .addHelpText("after", keyHelp);
  defineKeyCopies(key, session);
}

export function defineKeyCopies(key: Command, session: Session): void {
  addPassphraseOptions(
    addFleetOptions(addOutcomeOption(key.command("export").argument("<file>", "a file that does not exist yet"))),
  )
    .summary("export the fleet key to a file")
    .description("Writes a copy of the fleet key to a file that only its owner can read.")
    .action((file: string, options: KeyOptions) => exportKey(file, options, session));
  addFleetOptions(
    addOutcomeOption(key.command("import").argument("<file>", "a file written by `export`, or a copy of fleet.key")),
  )
    .summary("install the fleet key on this host")
    .description("Installs a copy of the fleet key, so that this host can sign for its fleet.")
    .option("--passphrase-file <file>", "read the passphrase from the first line of this file (default: prompt for it)")
    .action((file: string, options: KeyOptions) => importKey(file, options, session));
}

async function exportKey(file: string, options: KeyOptions, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  const { exportFleetKey } = await import("@berth/fleet/membership/key-export");
  const path = isAbsolute(file) ? file : join(process.cwd(), file);
  const passphrase = await newPassphrase(options, session);
  const { fleet, self, fingerprint } = await exportFleetKey(stateDir, {
    file: path,
    nowMs: session.terminal.nowMs(),
    passphrase,
  });
  await recordDone("fleet key export", { reason: path }, options, session);
  session.note(
    `${path} contains the key of fleet ${fleet}. Store it securely on another machine: its holder controls the membership.`,
  );
  const details = { host: self, kept_in: path, fingerprint, sealed: passphrase !== undefined };
  await printOutcomes(
    [{ act: "fleet key export", target: `fleet/${fleet}`, outcome: "done", details }],
    options,
    session,
    self,
  );
}

async function importKey(file: string, options: KeyOptions, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  const { importFleetKey } = await import("@berth/fleet/membership/key-export");
  const passphrase = () => oldPassphrase(options, session);
  const { fleet, self, fingerprint } = await importFleetKey(stateDir, {
    file,
    nowMs: session.terminal.nowMs(),
    passphrase,
  });
  await recordDone("fleet key import", { reason: fingerprint }, options, session);
  session.note(`${self} can now sign for fleet ${fleet}.`);
  const details = { host: self, fingerprint };
  await printOutcomes(
    [{ act: "fleet key import", target: `fleet/${fleet}`, outcome: "done", details }],
    options,
    session,
    self,
  );
}

const keyHelp = `
Without a second copy, the loss of one disk freezes the membership: no host can join or be removed.
If the host with the key is lost, run on any other host of the fleet:
  berth fleet key import FILE
  berth fleet remove HOST --force --reason "lost"
`;
