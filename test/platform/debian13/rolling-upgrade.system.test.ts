import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, it, vi } from "vitest";
import { debian13Root, debianRelease } from "../../repo/setup/prerequisites.ts";
import { Recorder } from "../../support/fleet/recorder.ts";
import { executingOn, handOversOf, overlapsOf } from "../../support/fleet/run-record.ts";
import { tickingGuestXml, tickingRom, ticksFolder } from "../../support/fleet/ticking-guest.ts";
import { MachineRoom } from "../../support/transcript/machine-room.ts";

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 });

const hosts = ["h1", "h2", "h3"] as const;
/** Debian 13's libvirt adds a watchdog to the definition of a q35 guest, which must not count as a change. */
const machineTypes = { web1: "pc", db1: "q35", mail1: "pc" } as const;
const guests = Object.keys(machineTypes);
const waitOptions = { timeout: 180_000, interval: 1_000 };
/** Paths that a distribution upgrade preserves. */
const kept = "etc/berth var/lib/berth etc/libvirt/qemu etc/machine-id";

const lab = new MachineRoom();
let recorder: Recorder;
let skipReason =
  debianRelease() === "12" ? undefined : "the fleet begins with this machine's release, which is not Debian 12";

const on = (host: string, command: string) => lab.host(host).must(command);
const eventually = (host: string, command: string) => vi.waitFor(() => on(host, command), waitOptions);
const hostsOfGuests = async () => {
  const record = await recorder.look();
  return guests.map((guest) => executingOn(record, guest).join("+"));
};

async function install(host: string): Promise<void> {
  // The shared directory stands in for NFS, where libvirt cannot count a disk's users in extended attributes.
  on(host, `echo 'remember_owner = 0' >> /etc/libvirt/qemu.conf && systemctl restart libvirtd`);
  on(host, `mkdir ${ticksFolder} && mount --bind /share/ticks/${host} ${ticksFolder} && dpkg -i /root/berth_*.deb`);
  await recorder.watch(host, `qemu+unix:///system?socket=/proc/${lab.host(host).pid}/root/run/libvirt/libvirt-sock`);
}

function startGuest(name: string, machine: string): void {
  const disk = `/srv/guests/${name}.img`;
  const devices = `<disk type='file'><driver type='raw'/><source file='${disk}'/><target dev='vda'/></disk>`;
  const xml = tickingGuestXml({ name, uuid: randomUUID(), devices })
    .replace("type='kvm'", "type='qemu'")
    .replace("machine='pc'", `machine='${machine}'`)
    .replace(/[^>]*(?=<\/loader>)/, "/srv/guests/ticking.rom");
  writeFileSync(join(lab.host("h1").share, `${name}.xml`), xml);
  on("h1", `truncate -s 1M ${disk} && virsh define /share/${name}.xml && virsh start ${name}`);
}

async function upgrade(host: string): Promise<void> {
  on(host, `systemctl stop berth-agent.path berth-agent berth-dead-man && tar -C / -cf /share/${host}.tar ${kept}`);
  await recorder.unwatch(host);
  await lab.replace(host, debian13Root());
  on(host, `tar -C / -xf /share/${host}.tar`);
  await install(host);
  on(host, "systemctl start berth-dead-man berth-agent");
}

beforeAll(async () => {
  if (skipReason !== undefined) return;
  await lab.open(hosts);
  const { share } = lab.host("h1");
  writeFileSync(join(share, "guests/ticking.rom"), tickingRom("qemu"));
  recorder = await Recorder.start({ folder: join(share, "ticks"), hosts, guests });
  for (const host of hosts) await install(host);
  for (const [name, machine] of Object.entries(machineTypes)) startGuest(name, machine);

  // Use a long lease: while one host is down, a slow response from another on a busy machine would pause the guests.
  const tokens = on("h1", "berth fleet init --profile standard --tokens 2").match(/^\S{40,}$/gm) ?? [];
  on("h2", `BERTH_TOKEN=${tokens[0]} berth fleet join`);
  on("h3", `BERTH_TOKEN=${tokens[1]} berth fleet join`);
  on("h1", "berth import --all --host any > /root/site.cf && berth policy push /root/site.cf --wait");
  await eventually("h1", "berth move db1 --to h2");
  await eventually("h1", "berth move mail1 --to h3");
  await vi.waitFor(async () => expect(await hostsOfGuests()).toEqual(hosts), waitOptions);
});

beforeEach(({ skip, task, onTestFailed }) => {
  if (skipReason !== undefined) skip(skipReason);
  onTestFailed(() => {
    skipReason = `"${task.name}" failed`;
    for (const host of hosts) console.log(lab.host(host).run("berth status; journalctl -u 'berth-*' -n 40").output);
  });
});

afterAll(async () => {
  await lab.close();
  await recorder?.close();
});

it.each(hosts)("drains %s, brings it back as Debian 13, and undrains it", async (host) => {
  expect(on(host, "cat /etc/debian_version")).toMatch(/^12\./);
  const howGuestsMove = () => new Set(on(host, "berth drain --dry-run").match(/(?<=^\w+ +h\d +\S+ +)\w+/gm));
  await vi.waitFor(() => expect(howGuestsMove()).toEqual(new Set(["live"])), waitOptions);
  on(host, "berth drain --wait");
  expect(await hostsOfGuests()).not.toContain(host);

  await upgrade(host);
  expect(on(host, "cat /etc/debian_version")).toMatch(/^13\./);
  await expect
    .poll(() => lab.host(host).run("berth get hosts").output, waitOptions)
    .toMatch(new RegExp(`^${host} .*drain`, "m"));
  await eventually(host, "berth undrain");
});

it("migrates a guest that booted on Debian 12 between two hosts with Debian 13", async () => {
  await eventually("h1", "berth move db1 --to h3");
  await expect
    .poll(hostsOfGuests, waitOptions)
    .toEqual([expect.stringMatching(/^h[12]$/), "h3", expect.stringMatching(/^h[12]$/)]);
});

it("plans no changes for the policy that was imported on Debian 12", async () => {
  for (const host of hosts) await eventually(host, "berth plan --detailed-exitcode");
});

it("booted each guest once, and never ran one on two hosts", async () => {
  const { events, spans } = await recorder.look();
  const unmigrated = events.filter(
    ({ event, detail }) => ["started", "stopped"].includes(event) && detail !== "migrated",
  );
  expect(unmigrated.map(({ host, guest, event, detail }) => `${guest} ${event} on ${host}: ${detail}`)).toEqual(
    guests.map((guest) => `${guest} started on h1: booted`),
  );
  // Every change of host that the guests' own output shows is a migration that libvirt reported.
  const arrivals = events.filter(({ event, detail }) => event === "started" && detail === "migrated");
  expect(
    handOversOf(spans)
      .map(({ guest, to }) => `${guest} ${to}`)
      .sort(),
  ).toEqual(arrivals.map(({ guest, host }) => `${guest} ${host}`).sort());
  expect(overlapsOf(spans)).toEqual([]);
});
