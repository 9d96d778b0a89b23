import { expect, it } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";

const waitOptions = { timeout: 60_000, interval: 250 };

it("a guest that is renamed with virsh does not run under both names", { timeout: 300_000 }, async () => {
  await using fleet = await Fleet.start({ guests: [{ name: "g1" }] });
  const home = await fleet.ownerOf("g1");
  const other = fleet.hosts.find((host) => host !== home) ?? home;
  const { libvirtd } = home;
  expect(await berth(home, "stop g1")).toMatchObject({ code: 0 });
  await expect.poll(() => libvirtd.virsh("domstate", "g1"), waitOptions).toBe("shut off");
  await libvirtd.virsh("domrename", "g1", "other");

  await expect(libvirtd.virsh("start", "other")).rejects.toThrow("has the UUID of g1");
  home.daemon("agent").signal("SIGSTOP");
  await expect(libvirtd.virsh("start", "other")).rejects.toThrow("protects a guest with its UUID");
  home.daemon("agent").signal("SIGCONT");

  home.setHook(false);
  await libvirtd.stopDaemon();
  await libvirtd.startDaemon();
  await libvirtd.virsh("start", "other");
  const reason = async () => (await other.snapshot()).claims.guests.find(({ guest }) => guest === "g1")?.reason;
  await expect.poll(reason, waitOptions).toContain("runs as other");
  await berth(other, "start g1 --no-wait");
  expect(await reason()).toContain("runs as other");

  await libvirtd.virsh("destroy", "other");
  await fleet.settled(["g1"], {
    on: fleet.hosts.filter((host) => host !== home).map(({ name }) => name),
    withinMs: 120_000,
  });
  await libvirtd.virsh("start", "other");
  await expect.poll(() => libvirtd.virsh("domstate", "other"), waitOptions).toBe("paused");
});
