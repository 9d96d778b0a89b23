import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildBundle } from "../../../packages/cli/build/bundle.ts";
import { launcherIn } from "../../support/launcher.ts";
import { hostNumbers, type Machine } from "./machine.ts";
import { labPackages } from "./packages.ts";
import { startScript } from "./unit.ts";

const checkout = join(import.meta.dirname, "../../..");
/** Probing QEMU's capabilities takes 10 s in the lab. libvirt discards outdated or incomplete cache entries. */
const libvirtCache = `${labPackages}-libvirt`;

/** A copy of Berth laid out as in its package. A checkout would compare its sources with the bundle at each start. */
export class Installation {
  readonly directory: string;
  readonly command: string;

  constructor(directory: string) {
    this.directory = directory;
    this.command = launcherIn(directory);
  }

  async build(): Promise<void> {
    for (const path of ["package.json", "deploy", "packages/cli/bin"])
      cpSync(join(checkout, path), join(this.directory, path), { recursive: true });
    // Copy Node, because PrivateTmp hides a checkout under /tmp from the agent.
    cpSync(process.execPath, join(this.directory, "packages/cli/bin/node"));
    await buildBundle(join(this.directory, "packages/cli/dist"));
    // With an empty source list and no sources, the launcher uses the bundle without checking it.
    writeFileSync(join(this.directory, "packages/cli/dist/sources.json"), "[]");
  }

  deployed(path: string): string {
    return readFileSync(join(this.directory, "deploy", path), "utf8").replaceAll("@BERTH@", this.directory);
  }
}

/** Starts libvirtd with Berth's hook. */
export async function startLibvirt(machine: Machine, berth: Installation): Promise<void> {
  const hook = join(machine.directory, "hook");
  if (!existsSync(hook)) {
    writeFileSync(hook, berth.deployed("libvirt-hook.sh"), { mode: 0o755 });
    await configureLibvirt(machine);
    await machine.run(`cp ${hook} /etc/libvirt/hooks/qemu; ln -sf ${berth.command} /usr/bin/berth`);
  }
  await runLibvirt(machine);
}

/**
 * Writes Debian's configuration, plus one capability filter. Without the filter, libvirt queries QEMU for each of 400
 * CPU flags at every start, which takes 12 s in the lab.
 */
export async function configureLibvirt(machine: Machine): Promise<void> {
  // Remove the test machine's own guests and networks, which the shared root file system exposes. Authentication is
  // off because there is no polkit.
  await machine.run(`
    rm -rf /etc/libvirt /etc/berth
    mkdir -p /etc/libvirt/hooks /var/log/libvirt /var/lib/libvirt/images
    echo 'capability_filters = [ "cpu-unavailable-features" ]' >/etc/libvirt/qemu.conf
    printf '%s\\n' 'auth_unix_rw = "none"' 'log_outputs = "3:file:${machine.directory}/libvirtd.log"' \\
      'host_uuid = "be570000-0000-4000-8000-00000000000${hostNumbers[machine.name]}"' >/etc/libvirt/libvirtd.conf`);
}

export async function runLibvirt(machine: Machine): Promise<void> {
  mkdirSync(libvirtCache, { recursive: true });
  await machine.run(`
    mkdir /var/cache/libvirt
    mount -t hostfs -o ${libvirtCache} hostfs /var/cache/libvirt
    virtlogd -d
    libvirtd -d
    virsh version`);
}

/** Starts the daemon's shipped unit, extended by `dropIn`. The log is `NAME.log` in the machine's directory. */
export async function startService(
  machine: Machine,
  berth: Installation,
  name: "agent" | "dead-man",
  dropIn = "",
): Promise<void> {
  const unit = `${berth.deployed(`systemd/berth-${name}.service`)}\n[Service]\n${dropIn}`;
  await machine.run(startScript(`berth-${name}`, unit, join(machine.directory, `${name}.log`)));
}
