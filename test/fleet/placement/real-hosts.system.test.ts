/** Tests holds, crashes and memory shortage. These tests take minutes; run them with `npm run placement`. */
import { execFileSync } from "node:child_process";
import { totalmem } from "node:os";
import { profiles } from "@berth/claims";
import { describe, expect, it, onTestFinished } from "vitest";
import { panicking, withAgent } from "../../support/fleet/action-roms.ts";
import { makeDisk } from "../../support/fleet/disk-record.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import { launcher } from "../../support/fleet/fleet-host.ts";
import { diskPath, fleetPolicy, type GuestPromise } from "../../support/fleet/fleet-policy.ts";
import { nowMs } from "../../support/fleet/recorder.ts";
import { executingOn } from "../../support/fleet/run-record.ts";
import { tinyGuestXml } from "../../support/tiny-guest.ts";

const waitOptions = { timeout: 90_000, interval: 1_000 };

async function start(
  guests: readonly GuestPromise[],
  edit = (policy: string) => policy,
  prepare?: (fleet: Fleet) => void,
) {
  const fleet = await Fleet.start({ guests, profile: "lan", berth: false });
  onTestFinished(() => fleet.stop());
  for (const host of fleet.hosts) host.writePolicy(edit(fleetPolicy(guests, [], fleet.storage)));
  prepare?.(fleet);
  await fleet.startBerth();
  await fleet.calm([]);
  const berth = async (host: string, line: string) => {
    const { stdout, stderr } = await fleet.host(host).libvirtd.run(launcher, ...line.split(" "));
    return stdout + stderr;
  };
  const starts = async (name: string) =>
    (await fleet.recorder.look(0)).events.filter(({ guest, event }) => guest === name && event === "started");
  return { fleet, berth, starts };
}

function withText(policy: string, guest: string, element: string, text: string): string {
  return policy.replace(new RegExp(`(<name>${guest}<.*?<${element}[^>]*>)[^<]*`), `$1${text}`);
}

describe("real hosts", { timeout: 400_000 }, () => {
  it("keep their guests during a hold, through a total network outage, a reboot and a crash", async () => {
    const guests = [1, 2, 3].map((n) => ({ name: `g${n}`, meta: [`prefer=h${n}`], disk: "unlocked" as const }));
    const { fleet, berth, starts } = await start(guests);
    await fleet.calm(fleet.guests);
    await berth("h1", "hold --for 1h");
    const sinceMs = await fleet.partition(["h1"], ["h2", "h3"]);
    await fleet.partition(["h2"], ["h3"]);
    await fleet.pass(3 * fleet.profile.fenceMs);
    expect(await berth("h1", "status")).toMatch(/if h3 is dead, g3 waits until \d\d:\d\d/);
    await fleet.heal();
    await fleet.calm(fleet.guests);
    expect((await fleet.recorder.look(0)).events.filter(({ atMs }) => atMs > sinceMs)).toEqual([]);

    await berth("h2", "hold --switching-off");
    expect(executingOn(await fleet.recorder.look(0), "g2")).toEqual([]);
    await fleet.host("h2").powerCut();
    await fleet.pass(2 * fleet.profile.fenceMs);
    await fleet.host("h2").boot();
    await fleet.calm(fleet.guests);
    expect((await starts("g2")).map(({ host }) => host)).toEqual(["h2", "h2"]);

    await fleet.host("h3").powerCut();
    await fleet.host("h3").boot();
    await fleet.pass(3 * fleet.profile.fenceMs);
    await expect.poll(() => berth("h1", "status"), waitOptions).toContain("h3 is back without a lease: g3 waits until");
    expect(await starts("g3")).toHaveLength(1);
    await expect(berth("h3", "confirm-dead h2 --i-have-fenced h2 --operator ops")).rejects.toMatchObject({ code: 6 });
    await berth("h3", "confirm-dead h3 --i-have-fenced h3 --operator ops");
    await fleet.calm(fleet.guests);

    await berth("h2", "hold --end");
    await fleet.host("h1").powerCut();
    await fleet.settled(fleet.guests, { withinMs: 60_000, on: ["h2", "h3"] });
    expect(fleet.diskFaults()).toEqual([]);
  });

  it("restart a panicking guest with backoff and then on another host, and preserve a crashed guest until `retry`", async () => {
    const guests = ["app", "kept"].map((name) => ({ name, host: "store", devices: panicking.devices }));
    const { fleet, berth, starts } = await start(guests, (policy) =>
      guests.reduce(
        (text, { name }) => withText(text, name, "loader", panicking.rom()),
        withText(policy, "kept", "on_crash", "preserve"),
      ),
    );
    // An ending soon after a lease begins is not counted as a crash, because the dead-man may have caused it.
    await fleet.pass(profiles.lan.fenceMs);
    for (const name of ["h1", "h2"]) fleet.host(name).setClass("store", true);
    fleet.reload();
    await expect.poll(() => berth("h3", "get guests"), waitOptions).toMatch(/app +h\d +crashing.*\nkept +h\d +crashed/);
    await expect.poll(() => berth("h3", "get promises"), waitOptions).toMatch(/app .*failed/);
    await expect.poll(() => berth("h3", "status"), waitOptions).toMatch(/app on h\d: it crashed soon after each/);
    await expect.poll(async () => (await starts("app")).length, waitOptions).toBeGreaterThan(3);
    const [first, second, third, fourth] = await starts("app");
    expect((third?.atMs ?? 0) - (second?.atMs ?? 0)).toBeGreaterThan(10_000);
    expect([third?.host === first?.host, fourth?.host === first?.host]).toEqual([true, false]);
    expect(await starts("kept")).toHaveLength(1);
    await berth("h3", "retry kept");
    await expect.poll(() => starts("kept"), waitOptions).toHaveLength(2);
  });

  it("start a guest once its dependency's guest agent is up, and report the disk whose storage is full", async () => {
    const { fleet, berth, starts } = await start(
      [
        { name: "db", host: "h1", meta: ["up=agent"], devices: withAgent.devices, attributes: ['handle => "db"'] },
        { name: "web", host: "h2", attributes: ['depends_on => { "db" }'] },
        { name: "log", host: "h2", disk: "locked" },
      ],
      (policy) => withText(policy, "db", "loader", withAgent.rom()),
      ({ hosts, storage }) => {
        const h2 = hosts[1]?.libvirtd;
        const [command = "", ...args] = h2?.inside("mount", "-t", "tmpfs", "-o", "size=16k", "tmpfs", storage) ?? [];
        execFileSync(command, args);
        makeDisk(h2?.outsidePath(diskPath("log", storage)) ?? "");
      },
    );
    await fleet.settled(["db", "web"], { withinMs: 60_000 });
    const [[db], [web]] = [await starts("db"), await starts("web")];
    expect((web?.atMs ?? 0) - (db?.atMs ?? nowMs())).toBeGreaterThan(withAgent.afterMs);
    await expect
      .poll(() => berth("h3", "status"), waitOptions)
      .toContain("log on h2: paused by an I/O error on hda (no space)");
    await fleet.host("h2").libvirtd.run("mount", "-o", "remount,size=16m", fleet.storage);
    await expect.poll(() => berth("h3", "get guests"), waitOptions).toMatch(/log +h2 +running/);
    expect(await starts("log")).toHaveLength(1);
  });

  it("warn of insufficient failover capacity, do not overcommit memory after a host fails, and count unmanaged guests", async () => {
    // Two of these guests fit on a host, but three do not. They touch almost none of their memory.
    const memoryMib = Math.floor((0.32 * totalmem()) / 2 ** 20);
    const guests = [1, 2, 3, 4, 5, 6].map((n) => ({ name: `big${n}` }));
    const { fleet, berth } = await start(guests, (policy) => policy.replaceAll("'MiB'>16<", `'MiB'>${memoryMib}<`));
    await fleet.calm(fleet.guests);
    await expect
      .poll(() => berth("h1", "status"), waitOptions)
      .toMatch(/if h3 fails, big\d \(.*iB\) and 1 more fit on no other host/);
    expect(await berth("h1", "plan --without h3")).toContain("2 guests that no other host could run");
    await fleet.host("h3").powerCut();
    await expect.poll(() => berth("h1", "status"), waitOptions).toContain("enough memory");
    const record = await fleet.recorder.look(0);
    expect(fleet.guests.flatMap((guest) => executingOn(record, guest)).sort()).toEqual(["h1", "h1", "h2", "h2"]);
    await fleet.host("h2").createByHand(tinyGuestXml({ name: "stray", memoryMib }));
    await expect.poll(() => berth("h1", "status"), waitOptions).toContain("h2: guests are assigned");
  });
});
