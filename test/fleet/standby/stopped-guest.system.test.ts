/** A guest stops under a standby, beside one that only the same host may run. Each test continues from the last. */
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

const soon = { timeout: 60_000, interval: 500 };
let fleet: Fleet;

const stateOn = (host: string, guest: string) =>
  fleet
    .host(host)
    .libvirtd.virsh("domstate", guest)
    .then(
      (output) => output.trim(),
      () => "absent",
    );

function allow(className: string, ...hosts: string[]): void {
  for (const host of hosts) fleet.host(host).setClass(className, true);
  for (const host of hosts) fleet.host(host).reload();
}

beforeAll(async () => {
  const guests = [
    { name: "web", host: "web" },
    { name: "db", host: "store" },
  ];
  const prepare = (hosts: Fleet["hosts"]) => {
    for (const { host } of guests) hosts[2]?.setClass(host, true);
  };
  fleet = await Fleet.start({ profile: "lan", guests, prepare });
  await fleet.calm(["web", "db"]);
  allow("web", "h2", "h1");
  await fleet.host("h3").daemon("agent").kill();
  await vi.waitFor(
    async () => expect((await berth(fleet.host("h1"), "status")).stdout).toContain("agent of h3 is down"),
    soon,
  );
});

afterAll(() => fleet?.stop());

it.each(["fleet profile fast", "fleet voters --set h2"])(
  "`berth %s` is refused, and names the remedy",
  async (line) => {
    const { code, stderr } = await berth(fleet.host("h1"), line);
    expect(stderr).toContain("would restart the guests of h3");
    expect(stderr).toContain("--force");
    expect(code).toBe(6);
  },
);

it("the standby keeps its lease while no host can take the healthy guest, and status names both guests", async () => {
  await fleet.host("h3").signalGuest("web", "KILL");
  const status = async () => (await berth(fleet.host("h1"), "status")).stdout.replace(/\s+/g, " ");
  await expect.poll(status, soon).toContain("web has stopped there; no other host can take db");
  await fleet.pass(4 * fleet.profile.fenceMs);
  expect(await status()).toContain("Repair the agent on h3");
  expect(await stateOn("h3", "db")).toBe("running");
  expect(fleet.host("h3").deadManLog()).not.toContain("STANDBY_GIVES_UP");
});

it("both guests fail over once a peer can take the healthy one too", async () => {
  allow("store", "h2");
  await expect.poll(() => stateOn("h2", "db"), soon).toBe("running");
  await expect.poll(() => Promise.all(["h2", "h1"].map((host) => stateOn(host, "web"))), soon).toContain("running");
  expect(await stateOn("h3", "db")).not.toBe("running");
});

it("a forced change of voters is made under a standby, whose guest then restarts elsewhere", async () => {
  await fleet.host("h3").start("agent");
  await fleet.calm(["web", "db"]);
  await fleet.host("h2").daemon("agent").kill();
  await expect
    .poll(async () => (await berth(fleet.host("h1"), "status")).stdout, soon)
    .toContain("agent of h2 is down");
  expect(await berth(fleet.host("h1"), "fleet voters --set h1 --force")).toMatchObject({ code: 0 });
  await expect.poll(async () => (await fleet.host("h3").snapshot()).claims.config.voters.length, soon).toBe(1);
  await expect.poll(() => stateOn("h3", "db"), soon).toBe("running");
  expect(await stateOn("h2", "db")).not.toBe("running");
});
