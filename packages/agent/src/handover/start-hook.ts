/**
 * A libvirt hook that does before each start what the agent did, and needs nothing of Berth. Definitions stay as they
 * are, so their snapshots and saved memory remain usable, and a later fleet can take the guests back.
 */
import { existsSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { keptSeedDirectory, seedDirectory } from "@berth/domain-xml";
import { shellWord } from "@berth/model";
import { writeFileAtomicallyAsync } from "@berth/runtime/state/atomic-file";

/** libvirt's names for the drivers whose guests Berth starts. */
export const hookDrivers = { kvm: "qemu", xen: "libxl", zone: "lxc" } as const;

export type LocalType = keyof typeof hookDrivers;

export interface StartCommands {
  readonly uuid: string;
  /** Shell commands that make the guest's disks writable. */
  readonly commands: readonly string[];
}

/** deploy/lib/removal.sh has this path too. */
export function startHookPath(type: LocalType): string {
  return `/etc/libvirt/hooks/${hookDrivers[type]}.d/60-guest-storage`;
}

export function startHook(type: LocalType, stateDir: string, guests: readonly StartCommands[]): string {
  const driver = hookDrivers[type];
  const cases = guests.map(
    ({ uuid, commands }) => `  ${shellWord(uuid)})\n${commands.map((command) => `    ${command}\n`).join("")}    ;;\n`,
  );
  return `#!/bin/sh
# Written by \`berth fleet leave\`, and yours to edit or delete. Before libvirt starts a guest, this hook provides the
# guest's cloud-init seed and activates its volumes. It never refuses a start: libvirt reports what is still missing.
[ "$2" = prepare ] || exit 0
PATH=$PATH:/usr/sbin:/usr/bin:/sbin:/bin
# In a fleet, only the agent knows whether this host may use a volume.
if [ -e ${shellWord(join(stateDir, "fleet.json"))} ]; then
  ! grep -qs "Installed by Berth" "\${0%/*}/50-berth" "\${0%/*}/../${driver}" || exit 0
fi

if [ -d ${keptSeedDirectory} ]; then
  install -d ${seedDirectory}
  flock ${keptSeedDirectory} cp -pu --remove-destination ${keptSeedDirectory}/*.iso ${seedDirectory}
fi

case $(sed -n 's|^  <uuid>\\(.*\\)</uuid>$|\\1|p') in
${cases.join("")}esac
exit 0
`;
}

/** @param text undefined removes the hook */
export async function setStartHook(type: LocalType, text: string | undefined): Promise<void> {
  const path = startHookPath(type);
  if (text === undefined) return existsSync(path) ? rm(path) : undefined;
  await mkdir(dirname(path), { recursive: true });
  // libvirt runs every file in the hook's directory, so the draft is outside it.
  await writeFileAtomicallyAsync(path, text, { mode: 0o755, sync: "file", draft: `${dirname(path)}.new` });
}
