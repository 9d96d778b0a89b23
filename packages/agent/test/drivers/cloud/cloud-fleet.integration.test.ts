import { profiles } from "@berth/claims";
import { type HypervisorOpener, openHypervisor } from "@berth/drivers/driver-table";
import { CloudHypervisor } from "@berth/drivers/ec2/cloud-hypervisor";
import { openCloudClient } from "@berth/drivers/ec2/open-cloud";
import { tokenDirectoryOf } from "@berth/drivers/ec2/recent-launches";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { copyText, guestItems } from "../../../src/status/views/fleet-guests.ts";
import { DaemonFleet, type DaemonFleetInit } from "../../daemon/daemon-fleet.ts";
import { fleetPolicy, type GuestLine } from "../../policy/fleet-policy.ts";
import { type CloudStandin, startCloud } from "./cloud-standin.ts";

const resources = { env_baseline: "ami-01234560", env_cpus: "2", env_memory: "1048576" };
const web1 = (state: string): GuestLine => ({ name: "web1", type: "ec2", state, resources });
/** Timeout for fleet conditions. On a busy machine a fleet can take long to get its first lease. */
const timeoutMs = 60_000;

let cloud: CloudStandin;
// The SDK is loaded first, because loading blocks this process, in which all hosts of the fleet run.
beforeAll(async () => {
  await import("@aws-sdk/client-ec2");
});
beforeEach(async () => {
  cloud = await startCloud({ lateMs: 400 });
});
afterEach(() => cloud.close());

/** On a slow machine the manager may change before the first launch, which would then wait out a five-minute lag. */
const openWithShortLag: HypervisorOpener = async (uri, config) => {
  if (uri !== cloud.endpoint) return openHypervisor(uri, config);
  const settings = config.clouds.ec2 ?? {};
  return new CloudHypervisor(
    { client: await openCloudClient("ec2", uri, settings) },
    { uri, seed: config.identitySeed, settings, lagMs: 2_000, tokenDirectory: tokenDirectoryOf(config) },
  );
};

const startFleet = (
  clouds: (host: string) => BerthConfig["clouds"] = () => ({}),
  init: Partial<DaemonFleetInit> = {},
) =>
  DaemonFleet.start({
    witnesses: ["h3"],
    profile: profiles.lan,
    guests: [web1("create")],
    config: (host) => ({ uris: { ec2: cloud.endpoint }, clouds: clouds(host) }),
    agent: () => ({ passPeriodSeconds: 2 }),
    start: () => ({ openHypervisor: openWithShortLag }),
    ...init,
  });
const changes = () =>
  cloud.calls.flatMap(({ action, done }) => (done && !action.startsWith("Describe") ? [action] : []));
const managersIn = (fleet: DaemonFleet) =>
  fleet.hosts.flatMap(({ host, agent }) => {
    const view = agent?.snapshot().claims.guests.find(({ guest }) => guest === "web1");
    return view?.owned === true && view.phase === "running" ? [host] : [];
  });
const states = () => cloud.account.named("web1").map(({ state }) => state);
const otherThan = (host: string) => (host === "h1" ? "h2" : "h1");

test("one host launches the instance, others take over its management without changing it, and the last applies new policy", async () => {
  await using fleet = await startFleet();
  const managers = () => managersIn(fleet);
  await fleet.until(states, ["running"], timeoutMs);
  expect(changes()).toEqual(["RunInstances"]);
  const [first = ""] = managers();
  const second = otherThan(first);

  const callsBefore = cloud.calls.length;
  await fleet.cutPower(first);
  await fleet.until(managers, [second], timeoutMs);
  await fleet.until(() => cloud.calls.length > callsBefore, true);
  expect(states()).toEqual(["running"]);
  await fleet.until(() => guestItems(fleet.snapshot("h3")).map(copyText), [`at ec2:test-1, managed by ${second}`]);

  fleet.host(first).deadMan.start();
  await fleet.startAgent(first);
  await fleet.until(() => fleet.snapshot(first).claims.leaseRemainingMs > 0, true);
  await fleet.agent(second).operate({ command: { kind: "drain" } });
  await fleet.until(managers, [first], timeoutMs);
  expect(changes()).toEqual(["RunInstances"]);

  fleet.writePolicy(fleetPolicy([web1("down")]));
  await fleet.until(states, ["stopped"]);
  expect(changes()).toEqual(["RunInstances", "StopInstances"]);
});

test("a host that is configured for another region launches no second instance, and reports why", async () => {
  await using fleet = await startFleet((host) => ({ ec2: { region: `region-of-${host}` } }));
  await fleet.until(states, ["running"], timeoutMs);
  const [first = ""] = managersIn(fleet);
  const second = otherThan(first);
  const reported = () =>
    fleet
      .snapshot(second)
      .gossip.flatMap(({ what: { origin, body } }) => (origin === first && body?.kind === "guest" ? body.state : []));
  await fleet.until(reported, ["running"]);
  await fleet.cutPower(first);
  const reason = () => fleet.snapshot(second).lastPass?.promises.find(({ outcome }) => outcome === "failed")?.reason;
  await fleet.until(() => reason()?.startsWith(`${first} expects it in a different cloud or region`), true, timeoutMs);
  expect(changes()).toEqual(["RunInstances"]);
});

test("a host that has just taken over launches nothing, since an instance in another zone may be unlisted", async () => {
  await using fleet = await startFleet(undefined, { guests: [web1("delete")], start: () => ({}) });
  await fleet.until(() => managersIn(fleet).length, 1, timeoutMs);
  const [first = ""] = managersIn(fleet);
  const second = otherThan(first);
  await fleet.agent(first).operate({ command: { kind: "drain" } });
  await fleet.until(() => managersIn(fleet), [second], timeoutMs);
  fleet.writePolicy(fleetPolicy([web1("create")]));
  const reason = () => fleet.snapshot(second).lastPass?.promises.find(({ outcome }) => outcome === "failed")?.reason;
  await fleet.until(() => reason()?.includes("previous manager") === true || states().length > 0, true, timeoutMs);
  expect(changes()).toEqual([]);
});
