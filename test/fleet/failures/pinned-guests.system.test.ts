import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { expect, it } from "vitest";
import { makeDisk } from "../../support/fleet/disk-record.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import { executingOn } from "../../support/fleet/run-record.ts";

const image = "/var/lib/libvirt/images/local.img";
const patiently = { timeout: 60_000, interval: 250 };

it("guests that no other host could run outlive a partition and a fence, unless that breaks their writes", async () => {
  await using fleet = await Fleet.start({
    profile: "lan",
    config: ["guest_defaults: { on_isolated: run_if_pinned }", "disk_fence: /bin/true"],
    guests: [
      { name: "movable", host: "web", disk: "locked" },
      { name: "broken", host: "h1", disk: "locked" },
      { name: "named", host: "h1", disk: "locked" },
      {
        name: "local",
        host: "web",
        disk: "locked",
        edit: (xml) => xml.replace(/source file='[^']*/, `source file='${image}`),
      },
    ],
    prepare: ([first]) => {
      if (first === undefined) return;
      mkdirSync(dirname(first.disk(image)), { recursive: true });
      makeDisk(first.disk(image));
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
  await fleet.heal();
  await expect.poll(pins, patiently).toEqual({ broken: 2, named: 2, local: 2 });
  await h1.restart("agent");
  await expect.poll(() => fleet.diskOf("broken").boots.length, { ...patiently, timeout: 90_000 }).toBe(2);
  expect(h1.daemon("agent").log()).toContain("broken was stopped because a storage fence broke its writes");
  const { events } = await fleet.settled(["named", "local"], { withinMs: 60_000, on: ["h1"] });
  const stops = events.filter(({ atMs, event }) => atMs >= sinceMs && ["suspended", "stopped"].includes(event));
  expect(new Set(stops.map(({ guest }) => guest))).toEqual(new Set(["movable", "broken"]));
}, 300_000);
