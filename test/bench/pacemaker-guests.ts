/** Lets Pacemaker's VirtualDomain agent manage the guests of a fleet that runs no Berth. */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { clusterDaemons, corosyncConf, debianTokenMs, fenceResource, pacemakerPackages } from "./fleet-pacemaker.ts";
import { install } from "./fleet-peers.ts";

const setUp = fileURLToPath(new URL("./fleet-cluster-set-up.sh", import.meta.url));
const agentPackages = {
  "resource-agents": "/usr/lib/ocf/resource.d/heartbeat/VirtualDomain",
  "libxml2-utils": "/usr/bin/xmllint",
};

export function installPacemaker(): void {
  install({ packages: { ...pacemakerPackages, ...agentPackages } });
}

/** The guests stay off until the caller deletes the attribute `stop-all-resources`. */
export async function configurePacemaker(fleet: Fleet): Promise<void> {
  await Promise.all(fleet.hosts.map((host) => startCluster(fleet, host)));
  const { run } = fleet.host("h2").libvirtd;
  const waitForOutput = (text: string, ...command: [string, ...string[]]) =>
    fleet.until(
      `${command[0]} prints "${text}"`,
      async () => (await run(...command).catch(() => undefined))?.stdout.includes(text) === true,
      { withinMs: 120_000, everyMs: 500 },
    );
  await waitForOutput("Online: [ h1 h2 h3 ]", "crm_mon", "-1");
  const create = (scope: string, xml: string) => run("cibadmin", "--create", "--scope", scope, "--xml-text", xml);

  await run("crm_attribute", "--type", "rsc_defaults", "--name", "resource-stickiness", "--update", "1000");
  await run("crm_attribute", "--name", "stop-all-resources", "--update", "true");
  await create("resources", fenceResource(fleet.hosts.map(({ name }) => name)));
  for (const guest of fleet.guests) await create("resources", domainResource(fleet, guest));
}

async function startCluster(fleet: Fleet, { libvirtd }: FleetHost): Promise<void> {
  await libvirtd.run("bash", setUp);
  writeFileSync(libvirtd.outsidePath("/etc/corosync/corosync.conf"), corosyncConf(debianTokenMs, fleet.hosts));
  for (const daemon of clusterDaemons) {
    const [file, ...args] = libvirtd.inside(...daemon);
    spawn(file, args, { stdio: "ignore" });
  }
}

function domainResource(fleet: Fleet, guest: string): string {
  const file = join(fleet.folder, `${guest}.xml`);
  // The resource agent parses the XML line by line.
  writeFileSync(file, `${fleet.xmlOf(guest).replaceAll("><", ">\n<")}\n`);
  // By default, each monitor also updates the guest's utilization, which few sites use.
  const cheap = ["cpu", "hv_memory", "host_memory"].map(
    (name) => `<nvpair id="${guest}-${name}" name="autoset_utilization_${name}" value="false"/>`,
  );
  return `<primitive id="${guest}" class="ocf" provider="heartbeat" type="VirtualDomain">
    <instance_attributes id="${guest}-a"><nvpair id="${guest}-config" name="config" value="${file}"/>${cheap.join("")}</instance_attributes>
    <operations>
      <op id="${guest}-start" name="start" interval="0" timeout="90s"/>
      <op id="${guest}-stop" name="stop" interval="0" timeout="90s"/>
      <op id="${guest}-monitor" name="monitor" interval="10s" timeout="30s"/>
    </operations></primitive>`;
}
