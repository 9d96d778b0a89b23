/** The tutorial's machines, and the fleet that the examples of the manual's other pages use. */
import { spawnSync } from "node:child_process";
import { vi } from "vitest";
import { createImage } from "../storage/pools/manual.ts";
import type { Said } from "../support/systemd-host.ts";
import type { MachineRoom } from "../support/transcript/machine-room.ts";
import type { Stage } from "../support/transcript/replay.ts";

const hosts = ["h1", "h2"];

export async function openShop(machines: MachineRoom): Promise<void> {
  await machines.open([...hosts, "nas"]);
  machines
    .host("nas")
    .must("systemctl mask --now libvirtd.service libvirtd.socket libvirtd-ro.socket libvirtd-admin.socket");
}

/** The tests' image halts, and so ignores a request to shut down. */
export function shortenShutdowns(machines: MachineRoom): void {
  for (const host of hosts) machines.host(host).must("echo 'shutdown_timeout: 1' > /etc/berth/conf.d/test.yaml");
}

const onlyOomFinding =
  /1 finding needs attention\n\n.*\n {2}h1, h2: the dead-man may be chosen by the out-of-memory killer\n {2}> .*\n.*\n/;

/** A test machine without CAP_SYS_RESOURCE cannot protect the dead-man, so exactly that finding is excused there. */
function excused(said: Said): Said {
  const isLimited = onlyOomFinding.test(said.output) && spawnSync("choom", ["-n", "-1000", "true"]).status !== 0;
  return isLimited ? { status: 0, output: said.output.replace(onlyOomFinding, "all is well\n") } : said;
}

export function tutorialStage(machines: MachineRoom): Stage {
  const onHosts = (script: string) => hosts.map((host) => machines.host(host).must(script));
  return {
    run: (host, command) => excused(machines.run(host, command)),
    meanwhile: {
      "the hosts get a short shutdown timeout": () => shortenShutdowns(machines),
      "the hosts mount the shares": () => {
        for (const host of hosts) machines.mountAsNas(host);
        onHosts("mkdir -p /share/backup /srv/backup; mount --bind /share/backup /srv/backup");
      },
      "the cloud image is downloaded": () =>
        onHosts(`set -e; cd; ${createImage}; install -D key.pub .ssh/id_ed25519.pub`),
      "the guest runs on h1": () =>
        soon(machines, "h1", "virsh domstate blog | grep running || berth move blog --to h1"),
      "h1 runs web1 and db1 without Berth": () => ["web1", "db1"].map((guest) => machines.startGuest("h1", guest)),
    },
  };
}

/** Forms a fleet, and writes site.cf for the guests of h1 without pushing it. */
export async function formShop(machines: MachineRoom): Promise<void> {
  const on = (host: string, script: string) => machines.host(host).must(`set -e; cd; export USER=root; ${script}`);
  const install = "dpkg -i berth_*.deb";
  on("h1", `${install}; berth import --all --host any > site.cf`);
  on("h1", "berth fleet init --fleet shop --tokens 2 > /share/tokens");
  on("h2", `${install}; BERTH_TOKEN=$(sed -n 1p /share/tokens) berth fleet join`);
  on("nas", `${install}; BERTH_TOKEN=$(sed -n 2p /share/tokens) berth witness`);
  await soon(machines, "h1", String.raw`[ $(berth fleet members | grep -cE '^\S+ +voter +yes') = 3 ]`);
  on("h1", "berth fleet key export /media/stick/shop.key");
}

/** Resolves once h2 is ready to take both guests of site.cf. */
export async function pushShopPolicy(machines: MachineRoom): Promise<void> {
  machines.host("h1").must("cd; USER=root berth policy push site.cf --wait");
  await soon(machines, "h2", "[ $(berth plan --without h1 | grep -cE ' running on h1 +h2') = 2 ]");
}

/** Boots the machines, and forms a fleet whose guests web1 and db1 run on h1. */
export async function bootstrapShop(machines: MachineRoom): Promise<void> {
  await openShop(machines);
  for (const guest of ["web1", "db1"]) machines.startGuest("h1", guest);
  await formShop(machines);
  await pushShopPolicy(machines);
}

function soon(machines: MachineRoom, host: string, script: string): Promise<string> {
  return vi.waitFor(() => machines.host(host).must(script), { timeout: 90_000, interval: 500 });
}
