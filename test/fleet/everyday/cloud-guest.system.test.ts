/** Runs `berth new` with the real cloud-init and the packaged systemd units. The tests depend on their order. */
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { cloudImage } from "../../support/linux-guest/cloud-image.ts";
import { MachineRoom } from "../../support/transcript/machine-room.ts";

vi.setConfig({ testTimeout: 900_000 });

const waitOptions = { timeout: 600_000, interval: 2_000 };
const hosts = ["h1", "h2", "h3"];
const machines = new MachineRoom();
const on = (host: string, command: string) => machines.host(host).must(command);
const succeeds = (host: string, command: string) => vi.waitFor(() => on(host, command), waitOptions);
const runsOn = (host: string) => machines.host(host).run("virsh domstate web1").output.includes("running");

const network = `body common control { bundlesequence => { "lab" }; }
bundle agent lab { guest_environments: "lab" environment_type => "kvm_net", environment_host => "any", environment_resources => lab; }
body environment_resources lab { env_spec => "<network><name>lab</name><bridge name='lab0' stp='off'/><dns enable='no'/>
  <ip address='198.51.100.1' prefix='24'><dhcp><range start='198.51.100.10' end='198.51.100.10'/></dhcp></ip></network>"; }
`;
const create = (name: string) =>
  `berth new ${name} --image /srv/guests/debian.qcow2 --ssh-key /share/key.pub --memory 384M --cpus 1 --disk 2G --network lab --user ada --push`;

let owner = "";
const other = (...taken: string[]) => hosts.find((host) => !taken.includes(host)) ?? "";

/** Each host has its own copy of the network, so only the owner reaches the guest. A changed host key fails ssh. */
function inGuest(command: string): Promise<string> {
  const options =
    "-o BatchMode=yes -o ConnectTimeout=30 -o StrictHostKeyChecking=accept-new -o UserKnownHostsFile=/share/known";
  return succeeds(owner, `ssh -q -F none -i /share/key ${options} ada@198.51.100.10 '${command}'`);
}

async function findOwner(among: readonly string[]): Promise<void> {
  await expect.poll(() => among.filter(runsOn), waitOptions).toHaveLength(1);
  owner = among.find(runsOn) ?? "";
}

beforeAll(async () => {
  await machines.open(hosts);
  const { share } = machines.host("h1");
  copyFileSync(cloudImage(), join(share, "guests/debian.qcow2"));
  writeFileSync(join(share, "site.cf"), network);
  for (const host of hosts)
    on(
      host,
      "dpkg -i /share/*.deb && mkdir -p /etc/berth/conf.d && echo 'volume_dir: /srv/guests' > /etc/berth/conf.d/volumes.yaml",
    );
  on(
    "h1",
    "ssh-keygen -q -t ed25519 -N '' -f /share/key && berth fleet init --fleet shop --profile standard --tokens 2 > /share/tokens",
  );
  for (const [index, host] of ["h2", "h3"].entries())
    on(host, `BERTH_TOKEN=$(sed -n ${index + 1}p /share/tokens) berth fleet join`);
  await succeeds("h1", "[ $(berth fleet members | grep -cw yes) -ge 3 ]");
  on("h1", "berth policy push /share/site.cf --wait");
}, 900_000);

afterAll(() => machines.close());

it("creates the guest", async () => {
  on("h1", create("web1"));
  await findOwner(hosts);
  expect(on(owner, "virsh dumpxml web1")).toMatch(/<graphics type='vnc' socket=/);
  expect(machines.host("h1").run(create("web1"))).toMatchObject({
    status: 6,
    output: expect.stringContaining("already promised"),
  });
});

it("logs in with the key and writes a file", async () => {
  expect(await inGuest("echo kept > note && sync && hostname && sudo -n id -un 2> /dev/null")).toMatch(/web1\s+root/);
  expect(machines.host(owner).run("berth plan --detailed-exitcode")).toMatchObject({ status: 0 });
});

it("live-migrates to a host that has never had its cloud-init seed", async () => {
  const to = other(owner);
  expect(on(owner, `berth move web1 --to ${to} --dry-run`)).toMatch(/web1.*live/);
  on(owner, `berth move web1 --to ${to}`);
  await findOwner([to]);
  expect(await inGuest("sudo -n grep -ac ssh_authorized_keys /dev/vdb")).toMatch(/^1$/m);
});

it("reports the guest's address on another host", async () => {
  const addresses = () => JSON.stringify(JSON.parse(on(other(owner), "berth get guests -o json")).items[0].addresses);
  await expect.poll(addresses, { ...waitOptions, timeout: 120_000 }).toContain("198.51.100.10");
});

it("keeps a remote console attached across a live migration", async () => {
  const [from, to] = [owner, other(owner)];
  const bootId = await inGuest("cat /proc/sys/kernel/random/boot_id");
  const terminal = machines.host(other(from, to)).start("exec berth console web1", "pipe");
  onTestFinished(() => void terminal.kill());
  let screen = "";
  terminal.stdout?.on("data", (data) => (screen += data));
  // Type a user name until the login prompt echoes it.
  const expectEcho = (word: string) =>
    vi.waitFor(() => {
      if (!screen.includes(`login: ${word}`)) terminal.stdin?.write(`${word}\r`);
      expect(screen).toContain(`login: ${word}`);
    }, waitOptions);
  await expectEcho("before");
  on(from, `berth move web1 --to ${to}`);
  await findOwner([to]);
  await expectEcho("after");
  expect(await inGuest("cat /proc/sys/kernel/random/boot_id")).toBe(bootId);
});

it("stays off after a stop, even if its host loses power", async () => {
  const survivors = hosts.filter((host) => host !== owner);
  const [witness = ""] = survivors;
  on(witness, "berth stop web1");
  await expect.poll(() => runsOn(owner), waitOptions).toBe(false);
  await machines.powerCut(owner);
  await succeeds(witness, `berth get hosts | grep -E '^${owner} .*(dead|down|lost|unreachable)'`);
  await succeeds(witness, `berth get claims -o json | grep -c '"owner": *"${owner}"' | grep -x 0`);
  expect(survivors.filter(runsOn)).toEqual([]);
  expect(on(witness, "berth explain web1")).toMatch(/stop/);
});

it("starts on another host with its data and its SSH host key", async () => {
  const survivors = hosts.filter((host) => host !== owner);
  on(survivors[0] ?? "", "berth start web1");
  await findOwner(survivors);
  expect(await inGuest("cat note")).toContain("kept");
});
