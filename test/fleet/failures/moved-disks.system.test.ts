import { expect, it } from "vitest";
import { makeDisk } from "../../support/fleet/disk-record.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";

const patiently = { timeout: 60_000, interval: 500 };
const homes = { first: "h1", second: "h2", third: "h2" } as const;
type Guest = keyof typeof homes;

/** These guests ignore a request to release a disk until they are reset. */
const guests = (user?: Guest, path = "") =>
  Object.entries(homes).map(([name, host]) => {
    const disk = `<disk type='file' device='disk'><driver name='qemu' type='raw'/><source file='${path}'/><target dev='vdb' bus='virtio'/></disk>`;
    return { name, host: name === "third" ? "h2|web" : host, devices: name === user ? disk : "" };
  });

it("a disk passes between running guests only after its release, across hosts and on one host", async () => {
  await using fleet = await Fleet.start({ profile: "standard", guests: guests(), config: ["pass_period: 10"] });
  const path = `${fleet.storage}/data.img`;
  makeDisk(path);
  await fleet.calm(fleet.guests);
  const virsh = (command: string, guest: Guest) => fleet.host(homes[guest]).libvirtd.virsh(command, guest);
  const status = () => berth(fleet.host("h3"), "status").then(({ stdout }) => stdout.replace(/\s+/g, " "));
  const giveTo = (guest: Guest) => {
    fleet.setPolicy(guests(guest, path));
    fleet.reload();
  };
  fleet.host("h3").setClass("web", true);
  giveTo("first");
  await expect.poll(() => virsh("domblklist", "first"), patiently).toContain(path);

  for (const [from, to, where] of [
    ["first", "second", "h1"],
    ["second", "third", "the same host"],
  ] as const) {
    const run = await virsh("domid", to);
    giveTo(to);
    await expect.poll(status, patiently).toContain(`${to} on h2 waits to attach ${path}: ${from} on ${where} has not`);
    expect(await virsh("domblklist", to)).not.toContain(path);
    if (to === "third") {
      const { stdout, stderr } = await berth(fleet.host("h2"), "move third --to h3 --wait");
      expect(stdout + stderr).toContain("it waits for a disk");
    }
    await virsh("reset", from);
    await expect.poll(() => virsh("domblklist", to), patiently).toContain(path);
    expect(await virsh("domid", to)).toBe(run);
  }
  await expect.poll(status, patiently).not.toContain("waits to attach");

  // A restart keeps the guest's claim, and must wait too.
  giveTo("first");
  await expect.poll(status, patiently).toContain("first on h1 waits to attach");
  await virsh("destroy", "first");
  await expect.poll(() => fleet.host("h1").daemon("agent").log(), patiently).toContain(`it waits for ${path}: third`);
  await virsh("reset", "third");
  await expect.poll(() => virsh("domstate", "first"), patiently).toContain("running");

  // So must a new claim, but no longer than until the release.
  await berth(fleet.host("h2"), "stop second");
  await expect.poll(() => fleet.host("h2").daemon("agent").log(), patiently).toContain("RELEASED");
  giveTo("second");
  await expect
    .poll(() => fleet.host("h1").libvirtd.virsh("domblklist", "--inactive", "first"), patiently)
    .not.toContain(path);
  const started = berth(fleet.host("h2"), "start second");
  const second = async () => (await fleet.host("h2").snapshot()).claims.guests.find(({ guest }) => guest === "second");
  await expect.poll(second, patiently).toMatchObject({ owned: false, takenDisks: [{ heldBy: "first" }] });
  await virsh("reset", "first");
  await expect.poll(() => virsh("domstate", "second"), patiently).toContain("running");
  await started;
}, 300_000);
