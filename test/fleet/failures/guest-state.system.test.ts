/** Tests the second guarantee. One fleet has a guest for each case, and suffers one power cut. */
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { diskRecordOf, makeDisk } from "../../support/fleet/disk-record.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import type { GuestPromise } from "../../support/fleet/fleet-policy.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";

const images = "/var/lib/libvirt/images";
const variables = "/var/lib/libvirt/qemu/nvram/uefi_VARS.fd";
const within = 60_000;

const flushed = (xml: string) => xml.replace("type='raw'", "type='raw' cache='writethrough'");
const local = (name: string) => (xml: string) => xml.replace(/(?<=<source file=')[^']*/, `${images}/${name}.img`);
const uefi = (xml: string) =>
  xml
    .replace("type='rom'", "type='pflash'")
    .replace(
      "</os>",
      `<nvram template='/usr/share/OVMF/OVMF_VARS_4M.fd'>${variables}</nvram></os><features><acpi/></features>`,
    );
const promised: readonly Omit<GuestPromise, "host">[] = [
  { name: "snap", disk: "locked", edit: flushed, devices: "<controller type='scsi' model='virtio-scsi'/>" },
  { name: "late", disk: "locked", edit: flushed },
  { name: "local", disk: "locked", edit: local("local") },
  { name: "scratch", disk: "locked", edit: local("scratch"), meta: ["data=disposable"] },
  { name: "uefi", edit: uefi },
];

let fleet: Fleet;
let h1: FleetHost;
let h2: FleetHost;
const lastWrite = { snap: 0, late: 0 };

const runs = async (host: FleetHost, guest: string) =>
  (await host.libvirtd.virsh("list", "--name", "--state-running")).split("\n").includes(guest);
const untilRuns = (host: FleetHost, guest: string) =>
  vi.waitFor(async () => expect(await runs(host, guest)).toBe(true), within);
const viewOf = async (host: FleetHost, name: string) =>
  (await host.snapshot()).claims.guests.find(({ guest }) => guest === name);
const outputOf = async (host: FleetHost, line: string) => JSON.stringify(await berth(host, line));
const sh = async (host: FleetHost, line: string) => (await host.libvirtd.run("sh", "-ec", line)).stdout;
const snapshot = (guest: string) =>
  h1.libvirtd.virsh("snapshot-create-as", guest, "top", "--disk-only", "--no-metadata");

async function bootsOf(host: FleetHost, guest: string) {
  await sh(host, `qemu-img dd -U -O raw bs=1M count=4 if=${fleet.storage}/${guest}.top of=/run/head.raw`);
  return diskRecordOf(readFileSync(host.libvirtd.outsidePath("/run/head.raw"))).boots;
}

/** Makes a change on the guest's owner, and waits until a majority has a newer state record. */
async function recorded(host: FleetHost, guest: string, change: () => Promise<unknown>): Promise<void> {
  const before = (await viewOf(host, guest))?.record?.version.serial ?? 0;
  await change();
  await vi.waitFor(async () => {
    const record = (await viewOf(host, guest))?.record;
    expect(record?.isPending === false && record.version.serial > before).toBe(true);
  }, within);
}

const setVariable = (host: FleetHost, value: string) =>
  recorded(host, "uefi", () => sh(host, `printf ${value} | dd of=${variables} bs=1 seek=4096 conv=notrunc,fsync`));
const variable = (host: FleetHost) => sh(host, `dd if=${variables} bs=1 skip=4096 count=5`);

beforeAll(async () => {
  fleet = await Fleet.start({
    profile: "lan",
    guests: promised.map((guest) => ({ ...guest, host: "web" })),
    berth: false,
  });
  [h1, h2] = [fleet.host("h1"), fleet.host("h2")];
  for (const host of [h1, h2]) mkdirSync(host.disk(images), { recursive: true });
  for (const name of ["local", "scratch"]) makeDisk(h1.disk(`${images}/${name}.img`));
  h1.setClass("web", true);
  await fleet.startBerth();
  await fleet.calm(fleet.guests);
  h2.setClass("web", true);
  for (const name of ["local", "scratch"])
    copyFileSync(h1.disk(`${images}/${name}.img`), h2.disk(`${images}/${name}.img`));

  await recorded(h1, "snap", () => snapshot("snap"));
  const added = join(fleet.storage, "added.img");
  writeFileSync(added, Buffer.alloc(1 << 20));
  await recorded(h1, "snap", () =>
    h1.libvirtd.virsh("attach-disk", "snap", added, "sdb", "--targetbus", "scsi", "--persistent"),
  );
  await setVariable(h1, "first");
  await fleet.calm(fleet.guests);

  // Stop the agent, so that it cannot record this snapshot, as if the power had failed right after it.
  await vi.waitFor(
    async () => expect((await h2.snapshot()).policy.promises.every(({ hostHolds }) => hostHolds)).toBe(true),
    within,
  );
  h1.daemon("agent").signal("SIGSTOP");
  await snapshot("late");
  // The base image no longer changes, so all later writes go to the overlay.
  const atSnapshot = fleet.diskOf("late").boots.at(-1)?.last ?? 0;
  await vi.waitFor(
    async () => expect((await bootsOf(h1, "late")).at(-1)?.last).toBeGreaterThan(atSnapshot + 5),
    within,
  );
  await h1.powerCut();
  for (const guest of ["snap", "late"] as const) lastWrite[guest] = (await bootsOf(h2, guest)).at(-1)?.last ?? 0;
}, 240_000);
afterAll(() => fleet?.stop());

describe("after its host has lost power", () => {
  const continuesOn = (guest: keyof typeof lastWrite) =>
    vi.waitFor(async () => {
      const boot = (await bootsOf(h2, guest)).at(-1);
      expect(boot?.host).toBe("h2");
      expect(boot?.first).toBeGreaterThanOrEqual(lastWrite[guest]);
    }, within);

  it("a guest continues on its snapshot's overlay, with the disk that was attached to it", async () => {
    await continuesOn("snap");
    expect(await h2.libvirtd.virsh("domblklist", "snap")).toMatch(/snap\.top[\s\S]*added\.img/);
    expect(fleet.diskOf("snap").boots.map(({ host }) => host)).toEqual(["h1"]);
  });

  it("a guest keeps its UEFI variables", async () => {
    await untilRuns(h2, "uefi");
    expect(await variable(h2)).toBe("first");
  });

  it("a disposable guest starts from the other host's image, and an event reports that", async () => {
    await untilRuns(h2, "scratch");
    expect(await outputOf(h2, "events guest/scratch")).toMatch(
      /without the state it last wrote, because its data is disposable/,
    );
  });

  it("a guest with an unrecorded snapshot stays off, even on a manual start, until an operator accepts the overlay", async () => {
    await vi.waitFor(
      async () => expect((await viewOf(h2, "late"))?.reason).toMatch(/newer overlay: \S+late\.top/),
      within,
    );
    await expect(h2.libvirtd.virsh("start", "late")).rejects.toThrow(/newer overlay/);
    await berth(h2, "accept-data late --overlay --operator ops");
    await continuesOn("late");
    expect(fleet.diskOf("late").boots.map(({ host }) => host)).toEqual(["h1"]);
  });

  it("a guest does not start from an old copy of its local disk until an operator accepts it, which is audited", async () => {
    await vi.waitFor(
      async () =>
        expect((await viewOf(h2, "local"))?.reason).toMatch(/not the disk that it last wrote; the data is on h1/),
      within,
    );
    expect(await runs(h2, "local")).toBe(false);
    await berth(h2, "accept-data local --operator ops");
    await untilRuns(h2, "local");
    await expect.poll(() => viewOf(h2, "local")).toMatchObject({ phase: "running" });
    expect(await outputOf(h2, "audit")).toMatch(/accept other data for local/);
    expect(await outputOf(h2, "accept-data local --operator ops")).toMatch(/is running on h2/);
  });
});

it("a returning host's older UEFI variables do not replace the newer ones", async () => {
  await setVariable(h2, "later");
  await h1.boot();
  await fleet.calm(["uefi"]);
  expect(await variable(h1)).toBe("first");
  await vi.waitFor(async () => {
    if (await runs(h2, "uefi")) await berth(h2, "release uefi --to h1");
    expect(await runs(h1, "uefi")).toBe(true);
  }, within);
  expect(await variable(h1)).toBe("later");
  expect(existsSync(h1.libvirtd.outsidePath(`${variables}.replaced`))).toBe(true);
});

it("a guest whose disk is moved while it is stopped starts from the path that policy then names", async () => {
  await berth(h2, "stop local --yes");
  await vi.waitFor(async () => expect((await viewOf(h2, "local"))?.owned).toBe(false), within);
  await sh(h2, `mv ${images}/local.img ${images}/moved.img`);
  fleet.setPolicy(
    promised.map((guest) => ({ ...guest, host: "web", ...(guest.name === "local" && { edit: local("moved") }) })),
  );
  await berth(h2, "start local --no-wait");
  await untilRuns(h2, "local");
  expect(await h2.libvirtd.virsh("domblklist", "local")).toContain("moved.img");
});
