/** NUT's simulated UPS is attached to h1, and all hosts monitor it with the command from docs/power.md. */
import { readFileSync, writeFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { hosts, Site } from "./site.ts";

vi.setConfig({ testTimeout: 900_000 });

const site = new Site();
const manual = readFileSync(new URL("../../../docs/power.md", import.meta.url), "utf8");
const shutdownCommand = /^SHUTDOWNCMD .*/m.exec(manual)?.[0];
const setUps = (status: string) => writeFileSync(site.path("guests/ups.seq"), `ups.status: ${status}\nTIMER 1\n`);
const allOff = () => site.until("all hosts are off", () => hosts.every((host) => site.isOff(host)));
const damage = () => ["db1", "web1"].flatMap((guest) => site.damage(guest));
const placement = async () => [(await site.writes("db1")).host, (await site.writes("web1")).host];
const lastEvent = (host: string, code: string) =>
  Date.parse(site.events(host).findLast((event) => event.code === code)?.at ?? "");

function installNut(host: string): void {
  setUps("OL");
  site.install(host, "nut");
  const isPrimary = host === "h1";
  site.on(
    host,
    `set -e; echo 'shutdown_timeout: 180' > /etc/berth/conf.d/slow.yaml; cd /etc/nut
    echo MODE=${isPrimary ? "netserver" : "netclient"} > nut.conf
    sed -i /^SHUTDOWNCMD/d upsmon.conf
    printf '%s\\n' '${shutdownCommand}' 'MONITOR ups@192.0.2.1 1 monitor test ${isPrimary ? "primary" : "secondary"}' >> upsmon.conf`,
  );
  if (isPrimary)
    site.on(
      host,
      `set -e; cd /etc/nut; printf '%s\\n' '[ups]' 'driver = dummy-ups' 'port = /srv/guests/ups.seq' > ups.conf
      echo 'LISTEN 0.0.0.0' > upsd.conf; printf '%s\\n' '[monitor]' 'password = test' 'upsmon primary' > upsd.users
      systemctl reset-failed; systemctl restart nut-driver-enumerator; systemctl reset-failed; systemctl restart nut-server`,
    );
  site.on(host, "systemctl reset-failed; systemctl restart nut-monitor");
}

async function drainBattery(monitors: number): Promise<void> {
  await site.until("the hosts monitor the UPS", () =>
    site.run("h1", "upsc -c ups@127.0.0.1 | grep -c ^192").output.endsWith(`${monitors}\n`),
  );
  setUps("OB LB");
}

test("the site starts, and a dry run shows the stop order", async () => {
  await site.open(
    [
      { name: "db1", host: "h1" },
      { name: "web1", host: "h2", after: "db1", stopsInSeconds: 15 },
    ],
    installNut,
  );
  expect(site.on("h3", "berth fleet shutdown --poweroff --dry-run")).toMatch(/^1 +web1 +h2\n2 +db1 +h1$/m);
  expect(await placement()).toEqual(["h1", "h2"]);
});

test("a low battery takes the site down in order, and it comes back without a command", async () => {
  await drainBattery(3);
  await site.until("db1 is off", () => site.read("h1/db1").includes("[unmounted"));
  expect(site.read("h2/web1")).toContain("[unmounted");
  await allOff();
  expect(damage()).toEqual([]);
  setUps("OL");
  await site.powerOn(...hosts);
  expect(await placement()).toEqual(["h1", "h2"]);
  expect(lastEvent("h2", "GUEST_STARTED")).toBeGreaterThan(lastEvent("h1", "GUEST_RESUMED"));
  expect([site.boots("db1").length, site.boots("web1").length]).toEqual([2, 2]);
});

test("a shutdown that is canceled midway powers no host off", async () => {
  const [db1, web1] = [await site.writes("db1"), await site.writes("web1")];
  const command = site.machines.host("h3").start("berth fleet shutdown --poweroff");
  await site.until("the shutdown has begun", () => site.finding("h2", "FLEET_SHUTDOWN"));
  site.on("h1", "berth fleet shutdown --cancel");
  await site.until("web1 has booted again", () => site.boots("web1").at(-1) !== web1.boot);
  expect([command.exitCode, await site.writes("db1")]).toEqual([1, db1]);
});

test("with a dead host and power that returns midway, the site goes down and comes back", async () => {
  await site.machines.powerCut("h3");
  setUps("OB LB");
  await site.until("the shutdown has begun", () => site.finding("h1", "FLEET_SHUTDOWN"));
  setUps("OL");
  await allOff();
  expect(damage()).toEqual([]);
  await site.powerOn("h1", "h2");
  expect(await placement()).toEqual(["h1", "h2"]);
});

test("the last host of a plain power-off shuts its guests down without a quorum", async () => {
  site.run("h1", "systemctl poweroff");
  await site.until("h2 warns of the pause", () => site.finding("h2", "QUORUM_POWERED_OFF"));
  expect(await placement()).toEqual(["h2", "h2"]);
  site.run("h2", "systemctl poweroff");
  await allOff();
  expect(damage()).toEqual([]);
  await site.powerOn("h1", "h2");
  expect(await placement()).toEqual(["h2", "h2"]);
});

test("one command powers all hosts off, and a stopped guest stays stopped although a host stays off", async () => {
  await site.powerOn("h3");
  await site.until("h3 has a lease", () => site.status("h3")?.lease.held);
  site.on("h1", "berth stop web1");
  site.on("h1", `sed -i 's/"db1", "0"/"db1", "100"/' /share/site.cf && berth policy push /share/site.cf --wait`);
  site.run("h3", "berth fleet shutdown --poweroff");
  await allOff();
  expect(damage()).toEqual([]);
  await site.powerOn("h1", "h3");
  expect((await site.writes("db1")).host).toBe("h1");
  expect(site.status("h3")?.guests).toMatchObject({ by_state: { running: 1 }, stopped: [{ name: "web1" }] });
});

test("a plain power-off of all hosts at once waits for a guest that is slower than the unit's stop timeout", async () => {
  await site.powerOn("h2");
  const startMs = performance.now();
  for (const host of hosts) site.run(host, "systemctl poweroff");
  await allOff();
  expect(performance.now() - startMs).toBeGreaterThan(100_000);
  expect(damage()).toEqual([]);
  await site.powerOn(...hosts);
  expect((await site.writes("db1")).host).toBe("h1");
});

test("no guest was ever paused or destroyed", () => {
  const codes = ["GUEST_SUSPENDED", "GUEST_FROZEN", "GUEST_DESTROYED"];
  expect(hosts.flatMap((host) => site.events(host)).filter(({ code }) => codes.includes(code))).toEqual([]);
});
