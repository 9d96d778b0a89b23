/**
 * Pacemaker with diskless SBD, the counterpart of Berth's watchdog device. No device confirms a fence: the survivors
 * wait until the lost host's watchdog must have reset it. A power cut needs no watchdog, so sbd gets /dev/null.
 */
import { execFileSync } from "node:child_process";
import { copyFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { until } from "../support/until.ts";
import {
  activeHost,
  allOnline,
  awaitCorosync,
  corosyncConf,
  createResource,
  debianTokenMs,
} from "./fleet-pacemaker.ts";
import { droppedCapabilities, type PeerHost, PeerRack, takeoverMs } from "./fleet-peer-hosts.ts";

export const sbdProgram = "pacemaker + corosync, diskless sbd";

/** Debian's default, and the timeout of Berth's device. */
const watchdogSeconds = 5;

/** Pacemaker reads these variables too. Apart from the device and the cgroup, they have Debian's values. */
const environment = [
  "SBD_WATCHDOG_DEV=/dev/null",
  "SBD_MOVE_TO_ROOT_CGROUP=no",
  `SBD_WATCHDOG_TIMEOUT=${watchdogSeconds}`,
  "SBD_PACEMAKER=yes",
  "SBD_SYNC_RESOURCE_STARTUP=yes",
];

export async function* measureSbd(directory: string, runs: number): AsyncGenerator<readonly number[]> {
  const sbd = unpackSbd(directory);
  await using rack = await PeerRack.start(directory);
  for (const host of rack.hosts) await startCluster(host, sbd);
  await allOnline(rack);
  await createResource(rack);
  const [first] = rack.hosts as [PeerHost];
  // Twice the device's timeout is the value that Pacemaker chooses when it is asked to calculate one.
  await first.run("crm_attribute", "--name", "stonith-watchdog-timeout", "--update", `${2 * watchdogSeconds}s`);
  await first.run("crm_attribute", "--name", "stonith-enabled", "--update", "true");
  const times: number[] = [];
  for (let round = 0; round < runs; round += 1) {
    await until("Pacemaker is idle and uses the watchdog", () => isReady(rack), 60_000, 250);
    const victim = await activeHost(rack);
    times.push(await takeoverMs(rack, victim));
    await requireFenced(rack, victim);
    yield times;
    await startCluster(await rack.boot(victim.number), sbd);
    await allOnline(rack);
  }
}

/** The package is not installed, because its unit would arm this machine's watchdog at the next boot. */
function unpackSbd(directory: string): string {
  const options = { cwd: directory, stdio: "pipe" } as const;
  execFileSync("apt-get", ["-qq", "-o", "APT::Sandbox::User=root", "download", "sbd"], options);
  const archives = readdirSync(directory).filter((name) => name.endsWith(".deb"));
  execFileSync("dpkg-deb", ["-x", ...archives, "sbd"], options);
  return join(directory, "sbd/usr/sbin/sbd");
}

async function startCluster(host: PeerHost, sbd: string): Promise<void> {
  await requireConfinement(host);
  // Pacemaker recognizes sbd by this path, which is in an overlay of the host.
  copyFileSync(sbd, host.outside("/usr/sbin/sbd"));
  host.write("/etc/corosync/corosync.conf", corosyncConf(debianTokenMs));
  host.start("corosync", "-f");
  // -R keeps sbd from taking real-time priority on this machine.
  host.start("env", ...environment, "sh", "-c", `${awaitCorosync}; sbd -R -p /run/sbd.pid watch && exec pacemakerd`);
}

/** sbd and Pacemaker reboot a host that is unhealthy. This check only reads permissions, and writes nothing. */
async function requireConfinement(host: PeerHost): Promise<void> {
  const paths = "/proc/sysrq-trigger /proc/sys/kernel/sysrq /proc/sys/kernel/core_pattern /dev/watchdog*";
  const writable = await host.run("sh", "-c", `for path in ${paths}; do [ ! -w "$path" ] || echo "$path"; done`);
  const privileges = await host.run("setpriv", "--dump", "--dump");
  const exposed = [
    ...(writable.match(/\S+/g) ?? []),
    ...droppedCapabilities.filter((name) => privileges.includes(name)),
  ];
  if (exposed.length > 0)
    throw new Error(`sbd is not started, because it could reboot this machine: ${host.name} has ${exposed.join(", ")}`);
}

async function isReady({ hosts }: PeerRack): Promise<boolean> {
  const [host] = hosts as [PeerHost];
  const read = (...command: [string, ...string[]]) => host.run(...command).catch(() => "");
  if ((await read("crm_attribute", "--name", "have-watchdog", "--query", "--quiet")).trim() !== "true") return false;
  const states = await Promise.all(hosts.map(({ name }) => read("crmadmin", "--status", name)));
  return states.some((state) => state.includes("S_IDLE"));
}

/** A failover without a fence would be as fast as that of the cluster without SBD, and must not count. */
async function requireFenced(rack: PeerRack, victim: PeerHost): Promise<void> {
  const [survivor] = rack.others(victim) as [PeerHost];
  const history = await survivor.run("stonith_admin", "--history", victim.name, "--output-as=xml");
  if (!history.includes('status="success"')) throw new Error(`Pacemaker did not fence ${victim.name}: ${history}`);
}
