import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { expect, it } from "vitest";
import { makeDisk } from "../../support/fleet/disk-record.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";
import { executingOn } from "../../support/fleet/run-record.ts";

const image = "/var/lib/libvirt/images/local.img";
const medium = "/var/lib/libvirt/images/tools.iso";
const patiently = { timeout: 60_000, interval: 250 };

it("guests that no other host could run outlive a partition and a fence, unless that breaks their writes", async () => {
  await using fleet = await Fleet.start({
    profile: "lan",
    config: ["disk_fence: /bin/true"],
    guests: [
      { name: "movable", host: "web", disk: "locked" },
      { name: "broken", host: "h1", disk: "locked" },
      { name: "named", host: "h1", disk: "locked" },
      {
        name: "local",
        host: "web",
        disk: "locked",
        // The other hosts lack its medium as well as its disk.
        devices: `<disk type='file' device='cdrom'><source file='${medium}'/><target dev='hdc' bus='ide'/></disk>`,
        edit: (xml) => xml.replace(/source file='[^']*/, `source file='${image}`),
      },
    ],
    prepare: ([first]) => {
      if (first === undefined) return;
      mkdirSync(dirname(first.disk(image)), { recursive: true });
      makeDisk(first.disk(image));
      makeDisk(first.disk(medium));
      first.setClass("web", true);
    },
  });
  await fleet.calm(fleet.guests);
  for (const host of fleet.hosts) host.setClass("web", true);
  fleet.reload();
  const pins = async () => {
    const { guests } = (await fleet.host("h1").snapshot()).claims;
    return Object.fromEntries(guests.flatMap(({ guest, pinnedTo, claim }) => (pinnedTo ? [[guest, claim?.inc]] : [])));
  };
  await expect.poll(pins, patiently).toEqual({ broken: 1, named: 1, local: 1 });
  const sinceMs = await fleet.partition(["h1"], ["h2", "h3"]);
  await fleet.until("movable fails over", (record) => executingOn(record, "movable").some((host) => host !== "h1"), {
    withinMs: 60_000,
  });
  // Like a lost lock, the limit fails every write of this process, and none of the next.
  const h1 = fleet.host("h1");
  await h1.libvirtd.run(
    "sh",
    "-c",
    'setpriv --reuid libvirt-qemu --regid libvirt-qemu --clear-groups prlimit --fsize=0 --pid "$(cat /run/libvirt/qemu/broken.pid)"',
  );
  await expect.poll(() => h1.libvirtd.virsh("domstate", "broken"), patiently).toContain("paused");
  const status = () => berth(h1, "status").then(({ stdout }) => stdout.replace(/\s+/g, " "));
  await expect.poll(status, patiently).toContain("broken on h1: its writes fail while its host has no lease");
  await fleet.heal();
  await expect.poll(pins, patiently).toEqual({ broken: 2, named: 2, local: 2 });
  await h1.restart("agent");
  await expect.poll(status, patiently).toContain("broken on h1: its writes have failed since its host was fenced");
  await expect.poll(() => fleet.diskOf("broken").boots.length, { ...patiently, timeout: 90_000 }).toBe(2);
  expect(h1.daemon("agent").log()).toContain("broken was stopped because a storage fence broke its writes");
  expect((await berth(h1, "explain guest/broken")).stdout.replace(/\s+/g, " ")).toContain("a storage fence had broken");
  await expect.poll(status, patiently).not.toContain("its writes have failed");
  const { events } = await fleet.settled(["named", "local"], { withinMs: 60_000, on: ["h1"] });
  const stops = events.filter(({ atMs, event }) => atMs >= sinceMs && ["suspended", "stopped"].includes(event));
  expect(new Set(stops.map(({ guest }) => guest))).toEqual(new Set(["movable", "broken"]));
}, 300_000);

it("a pinned guest of a silent host is neither promised a failover nor planned elsewhere until confirm-dead", async () => {
  const guests = [{ name: "db", host: "h1", disk: "unlocked" as const }];
  await using fleet = await Fleet.start({ profile: "lan", guests });
  const h2 = fleet.host("h2");
  const output = async (line: string) => {
    const { stdout, stderr } = await berth(h2, line);
    return (stdout + stderr).replace(/\s+/g, " ");
  };
  await fleet.calm(fleet.guests);
  const pins = async () => (await h2.snapshot()).claims.guests.filter(({ pinnedTo }) => pinnedTo === "h1");
  await expect.poll(pins, patiently).toHaveLength(1);

  await fleet.partition(["h1"], ["h2", "h3"]);
  let status = "";
  await expect.poll(async () => (status = await output("status")), patiently).toContain("db: unknown");
  expect(status).not.toContain("No action needed");
  fleet.setPolicy(guests.map((guest) => ({ ...guest, host: "any" })));
  await expect
    .poll(() => output("status"), patiently)
    .toContain("Only if it is powered off, run `berth confirm-dead h1`");
  expect(await output("plan --without h1")).toContain("1 pinned guest would not fail over: db");
  expect(executingOn(await fleet.recorder.look(), "db")).toEqual(["h1"]);

  await fleet.host("h1").powerCut();
  expect(await berth(h2, "confirm-dead h1 --i-have-fenced h1 --operator ann")).toMatchObject({ code: 0 });
  await fleet.settled(["db"], { withinMs: 60_000, on: ["h2", "h3"] });
}, 300_000);
