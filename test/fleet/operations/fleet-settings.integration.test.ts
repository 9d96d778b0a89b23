/** The first test creates the fleet, in which only h1 has the fleet key. */
import { readFileSync, writeFileSync } from "node:fs";
import { agentClient } from "@berth/agent/api/client";
import { signSetting } from "@berth/agent/settings/signed-setting";
import { type FleetSetting, fleetSettingsPath, readFleetSettings } from "@berth/runtime/config/fleet-settings";
import { expect, test } from "vitest";
import { embeddedHosts, thisCheckout } from "../../support/embedded-hosts.ts";

const { found, berth, start, stop, allRun, stateDir, configFile } = embeddedHosts(["web1"]);
const soon = { timeout: 60_000, interval: 500 };
const agent = (host: string) => agentClient({ socketPath: `${stateDir(host)}/run/agent.sock` });
const set = (key: string, value: string, host = "h1") => berth(host, "config", "set", "--fleet", key, value);
const shown = (host: string) => berth(host, "config", "show");
const receivers = async (host: string) => (await agent(host).testNotifications()).items.map(({ target }) => target);

/** Gives a stopped host a setting of another release, which this release's API would refuse. */
function store(host: string, setting: FleetSetting): void {
  const settings = [...readFleetSettings(stateDir(host)).filter(({ key }) => key !== setting.key), setting];
  writeFileSync(fleetSettingsPath(stateDir(host)), JSON.stringify({ version: 1, settings }));
}

test("a setting applies on every host at once, and a rollback of the policy keeps it", async () => {
  await found(thisCheckout, "standard", { sign_for_members: true, notify: { sendmail: "/bin/true" } });
  berth("h1", "policy", "push", "--wait");
  set("notify.mail", "ops@example.org");
  berth("h1", "set", "web1", "--memory", "128M");
  berth("h1", "policy", "rollback", "--wait");
  expect(await receivers("h3")).toEqual(["ops@example.org"]);
  expect(shown("h3")).toMatch(/notify.mail +fleet/);
});

test("only the fleet key changes settings, and none that names a program", async () => {
  expect(() => set("notify.mail", "root", "h2")).toThrow(/fleet key/);
  expect(() => set("notify.command", "/bin/true")).toThrow(/cannot be set for the fleet/);
  expect(() => set("guest_defaults.mode", "fast")).toThrow(/guest_defaults.mode/);
  const signed = signSetting(stateDir("h1"), "notify.mail", ["root"]);
  await expect(agent("h2").putSetting({ ...signed, value: '["other"]' })).rejects.toThrow(/not signed/);
});

test("a host that was away catches up, ignores what it cannot use, and prefers its own files", async () => {
  await stop("h3");
  const own = { notify: { sendmail: "/bin/true", mail: "root" }, guest_defaults: { on_isolated: "pause" } };
  writeFileSync(configFile("h3"), JSON.stringify({ ...JSON.parse(readFileSync(configFile("h3"), "utf8")), ...own }));
  store("h3", signSetting(stateDir("h1"), "notify.command", "/bin/true"));
  set("guest_defaults.on_isolated", "run_if_pinned");
  set("guest_defaults.keep", "newest_epoch");
  start("h3", thisCheckout);
  await expect.poll(() => shown("h3"), soon).toMatch(/keep +fleet +newest_epoch/);
  await stop("h3");
  start("h3", thisCheckout);
  await allRun();
  expect(shown("h3")).toMatch(/on_isolated +\S+h3.yaml +pause/);
  expect(await receivers("h3")).toEqual(["root"]);
  expect(berth("h3", "events")).toContain("ignores the fleet setting notify.command");
});

test("webhooks from a file become one receiver each on every host", async () => {
  const file = `${stateDir("h1")}/webhooks`;
  writeFileSync(file, "slack=http://127.0.0.1:1/one,gotify=http://127.0.0.1:2/message?token=two\n");
  berth("h1", "config", "set", "--fleet", "notify.webhook", "--value-file", file);
  expect(shown("h2")).toContain("http://127.0.0.1:1/*** (slack), http://127.0.0.1:2/*** (gotify)");
  berth("h1", "config", "unset", "--fleet", "notify.webhook");
});

test("a secret reaches the hosts, but no output or log, and goes with its setting", async () => {
  const file = (host: string, name: string) => readFileSync(`${stateDir(host)}/${name}`, "utf8");
  await stop("h3");
  store("h3", signSetting(stateDir("h1"), "notify.webhook", true, "no URL, but swordfish"));
  start("h3", thisCheckout);
  await expect.poll(() => file("h2", "fleet-settings.json"), soon).toContain("swordfish");
  for (const text of [shown("h2"), JSON.stringify(await agent("h2").status()), file("h2", "events.jsonl")])
    expect(text).not.toContain("swordfish");
  berth("h1", "config", "unset", "--fleet", "notify.webhook");
  expect(file("h2", "fleet-settings.json")).not.toContain("swordfish");
});
