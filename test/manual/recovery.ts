/** The backups and the losses that the procedures of docs/failures.md start from. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { vi } from "vitest";
import type { MachineRoom } from "../support/transcript/machine-room.ts";

const names = ["h1", "h2", "nas"];
const mountBackups = "mkdir -p /share/backup /srv/backup; mount --bind /share/backup /srv/backup";

/** Resolves once both guests and all three machines have a backup. */
export async function setUpBackups(machines: MachineRoom): Promise<void> {
  const onSigner = (script: string) =>
    vi.waitFor(() => machines.host("h1").must(`USER=root ${script}`), { timeout: 120_000, interval: 1_000 });
  for (const name of names) machines.host(name).must(`set -e; ${mountBackups}`);
  await onSigner("berth backup setup /srv/backup --key-file /media/stick/recovery.key");
  await onSigner("berth backup create");
  await onSigner("[ $(ls /srv/backup/*/hosts | wc -l) = 3 ]");
}

/** Each new machine has the package, the backup directory and the recovery key. */
export async function replaceMachines(machines: MachineRoom, lost: readonly string[]): Promise<void> {
  await Promise.all(lost.map((name) => machines.replace(name)));
  for (const name of lost)
    machines.host(name).must(`set -e; cd; ${mountBackups}; dpkg -i berth_*.deb; cp /media/stick/recovery.key .`);
}

/** Replaces every machine, and deletes the guests' disks. */
export async function loseSite(machines: MachineRoom): Promise<void> {
  const { share } = machines.host("h1");
  await replaceMachines(machines, names);
  for (const guest of ["web1", "db1"]) rmSync(join(share, `guests/${guest}.img`));
}
