import { until } from "../support/until.ts";
import { addressOf, type PeerHost, PeerRack, takenFile, takeoverMs } from "./fleet-peer-hosts.ts";

/** One Pacemaker configuration. All configurations are measured in sequence on the same cluster. */
export interface PacemakerCase {
  readonly name: string;
  /** Corosync's `token`: the timeout after which an unresponsive node is considered failed. */
  readonly tokenMs: number;
  /** Whether failover waits for a fence device. The fake device responds immediately; real ones take seconds. */
  readonly stonith: boolean;
}

export const debianTokenMs = 3000;

/** The required Debian packages, each with a file that shows that it is installed. */
export const pacemakerPackages = {
  pacemaker: "/usr/sbin/pacemakerd",
  "pacemaker-cli-utils": "/usr/sbin/crm_mon",
  "pacemaker-resource-agents": "/usr/lib/ocf/resource.d/pacemaker/Dummy",
  corosync: "/usr/sbin/corosync",
};

/** pacemakerd exits immediately if corosync is not responding yet. */
export const awaitCorosync = "until corosync-cmapctl runtime.members >/dev/null 2>&1; do sleep 0.1; done";

export const clusterDaemons: readonly (readonly [string, ...string[]])[] = [
  ["corosync", "-f"],
  ["sh", "-c", `${awaitCorosync}; exec pacemakerd`],
];

type ClusterNode = Pick<PeerHost, "name" | "address">;

const bareNodes = [1, 2, 3].map((number) => ({ name: `p${number}`, address: addressOf(number) }));

export function fenceResource(hosts: readonly string[]): string {
  return `<primitive id="fence" class="stonith" type="fence_bench"><instance_attributes id="fence-a">
      <nvpair id="fence-a-hosts" name="pcmk_host_list" value="${hosts.join(" ")}"/></instance_attributes></primitive>`;
}

export async function* measurePacemaker(
  directory: string,
  cases: readonly PacemakerCase[],
  runs: number,
): AsyncGenerator<readonly (readonly number[])[]> {
  await using rack = await PeerRack.start(directory);
  const results: number[][] = [];
  for (const [index, pacemakerCase] of cases.entries()) {
    if (index === 0) {
      for (const host of rack.hosts) startCluster(host, pacemakerCase.tokenMs);
      await allOnline(rack);
      await createResource(rack);
      const fence = fenceResource(bareNodes.map(({ name }) => name));
      await rack.hosts[0]?.run("cibadmin", "--create", "--scope", "resources", "--xml-text", fence);
    }
    await applyCase(rack, pacemakerCase);
    const times: number[] = [];
    results.push(times);
    for (let round = 0; round < runs; round += 1) {
      times.push(await timeFailover(rack, pacemakerCase));
      yield results;
    }
  }
}

export function corosyncConf(tokenMs: number, nodes: readonly ClusterNode[] = bareNodes): string {
  const node = ({ name, address }: ClusterNode, index: number) =>
    `  node {\n    name: ${name}\n    nodeid: ${index + 1}\n    ring0_addr: ${address}\n  }\n`;
  return `totem {
  version: 2
  cluster_name: bench
  transport: udpu
  crypto_cipher: none
  crypto_hash: none
  token: ${tokenMs}
}
system {
  sched_rr: no
}
logging {
  to_syslog: no
  to_stderr: yes
}
quorum {
  provider: corosync_votequorum
}
nodelist {
${nodes.map(node).join("")}}
`;
}

function startCluster(host: PeerHost, tokenMs: number): void {
  host.write("/etc/corosync/corosync.conf", corosyncConf(tokenMs));
  for (const daemon of clusterDaemons) host.start(...daemon);
}

export async function allOnline(rack: PeerRack): Promise<void> {
  const areOnline = async () =>
    (await Promise.all(rack.hosts.map((host) => host.run("crm_mon", "-1").catch(() => "")))).every((text) =>
      text.includes("Online: [ p1 p2 p3 ]"),
    );
  await until("every host is online in Pacemaker", areOnline, 90_000, 250);
}

export async function createResource(rack: PeerRack): Promise<void> {
  const [host] = rack.hosts as [PeerHost];
  // Pacemaker fences unseen nodes at startup, but here they are only slow to boot.
  await host.run("crm_attribute", "--name", "startup-fencing", "--update", "false");
  await host.run("crm_attribute", "--name", "stonith-enabled", "--update", "false");
  await host.run("crm_attribute", "--type", "rsc_defaults", "--name", "resource-stickiness", "--update", "1000");
  await host.run(
    "cibadmin",
    "--create",
    "--scope",
    "resources",
    "--xml-text",
    `<primitive id="guest" class="ocf" provider="pacemaker" type="Dummy"><instance_attributes id="guest-a">
      <nvpair id="guest-a-state" name="state" value="${takenFile}"/></instance_attributes></primitive>`,
  );
}

async function applyCase(rack: PeerRack, { tokenMs, stonith }: PacemakerCase): Promise<void> {
  for (const host of rack.hosts) host.write("/etc/corosync/corosync.conf", corosyncConf(tokenMs));
  const [host] = rack.hosts as [PeerHost];
  await host.run("corosync-cfgtool", "-R");
  await host.run("crm_attribute", "--name", "stonith-enabled", "--update", String(stonith));
}

export async function activeHost(rack: PeerRack): Promise<PeerHost> {
  const active = () => rack.hosts.filter((host) => host.has(takenFile));
  await until("the resource runs on one host", () => active().length === 1, 60_000, 50);
  return active()[0] as PeerHost;
}

async function timeFailover(rack: PeerRack, { tokenMs }: PacemakerCase): Promise<number> {
  const victim = await activeHost(rack);
  // The fake fence device confirms immediately, because the victim is already dead.
  const confirmFence = () => {
    for (const host of rack.others(victim)) {
      if (!host.has("/run/bench/fence-wanted")) continue;
      host.remove("/run/bench/fence-wanted");
      host.write("/run/bench/fence-done", "");
    }
  };
  const ms = await takeoverMs(rack, victim, confirmFence);
  startCluster(await rack.boot(victim.number), tokenMs);
  await allOnline(rack);
  return ms;
}
