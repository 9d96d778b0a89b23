import { writeFileSync } from "node:fs";
import { profiles } from "@berth/claims";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { fleetPolicy } from "../policy/fleet-policy.ts";
import { DaemonFleet } from "./daemon-fleet.ts";
import { builtGuest, predefinedGuest } from "./daemon-guests.ts";

/** `host` gets the policy first, because another host with a definition could otherwise claim the guest. */
async function adopt(fleet: DaemonFleet, host: string, guest: string): Promise<void> {
  const policy = fleetPolicy([predefinedGuest(guest)]);
  fleet.writePolicy(policy, host);
  await fleet.until(() => fleet.snapshot(host).claims.guests.find((view) => view.guest === guest)?.owned, true);
  fleet.writePolicy(policy);
  expect(await fleet.agreedOwner(guest)).toBe(host);
}

describe("three agents with embedded hypervisors", () => {
  test("run each guest on exactly one host, and fail it over when that host loses power", async () => {
    const names = ["web1", "web2", "web3"];
    await using fleet = await DaemonFleet.start({ guests: names.map((name) => builtGuest(name)) });
    for (const name of names) await fleet.agreedOwner(name);
    const before = await fleet.settled(names);
    const victim = before.get("web1") ?? "";
    await fleet.cutPower(victim);
    const after = await fleet.settled(names);
    expect([...after.values()]).not.toContain(victim);
  });

  test("fail over a guest that is defined only on its owner, using the replicated definition", async () => {
    const uuid = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";
    await using fleet = await DaemonFleet.start({ guests: [], policy: fleetPolicy([]) });
    await fleet.define("h1", "db1", uuid, { memoryMib: 48 });
    await fleet.perform("h1", { kind: "start-domain", domain: "db1", paused: false, discardSave: false });
    await adopt(fleet, "h1", "db1");
    for (const host of ["h2", "h3"]) await fleet.until(() => fleet.definition(host, "db1")?.uuid, uuid);
    await fleet.cutPower("h1");
    const [place] = [...(await fleet.settled(["db1"])).values()];
    const { domains } = await fleet.hypervisor(place ?? "").hypervisor.observe();
    expect(domains).toMatchObject([{ name: "db1", uuid, memoryKib: { maximum: 48 * 1024 } }]);
  });

  test("start a failed-over guest with the definition that its last owner changed", async () => {
    const uuid = "6ba7b811-9dad-41d1-80b4-00c04fd430c8";
    const agent = () => ({ passPeriodSeconds: 1 });
    await using fleet = await DaemonFleet.start({ guests: [], policy: fleetPolicy([]), agent });
    for (const host of ["h1", "h2", "h3"]) await fleet.define(host, "db1", uuid, { memoryMib: 48 });
    await fleet.perform("h1", { kind: "start-domain", domain: "db1", paused: false, discardSave: false });
    await adopt(fleet, "h1", "db1");
    await fleet.define("h1", "db1", uuid, { memoryMib: 96 });
    await fleet.until(() => fleet.definition("h2", "db1")?.xml.includes("98304") ?? false, true);
    await fleet.until(() => fleet.definition("h3", "db1")?.xml.includes("98304") ?? false, true);
    await fleet.cutPower("h1");
    const [place] = [...(await fleet.settled(["db1"])).values()];
    const { domains } = await fleet.hypervisor(place ?? "").hypervisor.observe();
    expect(domains).toMatchObject([{ name: "db1", memoryKib: { maximum: 96 * 1024 } }]);
  });
});

describe("a drained host", () => {
  test("hands over its guests and stays drained across an agent restart until it is undrained", async () => {
    const names = ["web1", "web2", "web3", "web4"];
    await using fleet = await DaemonFleet.start({ guests: names.map((name) => builtGuest(name)) });
    for (const name of names) await fleet.agreedOwner(name);
    const before = await fleet.settled(names);
    const drained = before.get("web1") ?? "";
    await fleet.agent(drained).operate({ command: { kind: "drain" } });
    await fleet.until(async () => [...(await fleet.settled(names)).values()].includes(drained), false);
    expect(fleet.snapshot(drained).draining).toBe(true);
    await fleet.stopAgent(drained);
    await fleet.startAgent(drained);
    expect(fleet.snapshot(drained).draining).toBe(true);
    await fleet.agent(drained).operate({ command: { kind: "undrain" } });
    expect(fleet.snapshot(drained).draining).toBe(false);
  });
});

describe("a canceled drain", () => {
  test("leaves a guest running that ignored the shutdown request, even after the shutdown timeout", async () => {
    const deaf = "<metadata><berth:embedded xmlns:berth='urn:berth:embedded' on-shutdown='ignore'/></metadata>";
    const xml = `<domain type='kvm'><name>web1</name><memory unit='MiB'>32</memory><os><type>hvm</type></os>${deaf}</domain>`;
    // The guest has no host to migrate to, so it is asked to shut down.
    const guests = [builtGuest("web1", { resources: { env_spec: xml }, host: "h1" })];
    await using fleet = await DaemonFleet.start({ guests, config: () => ({ shutdownTimeoutMs: 4_000 }) });
    const owner = await fleet.agreedOwner("web1");
    const codes = () =>
      fleet
        .agent(owner)
        .events()
        .map(({ code }) => code);
    await fleet.agent(owner).operate({ command: { kind: "drain" } });
    await fleet.until(() => codes().includes("GUEST_ASKED"), true);
    await fleet.agent(owner).operate({ command: { kind: "undrain" } });
    const { upMs } = fleet.snapshot(owner);
    await fleet.until(() => fleet.snapshot(owner).upMs > upMs + 5_000, true);
    expect(codes()).not.toContain("GUEST_STOPPED");
    expect(codes()).not.toContain("GUEST_DESTROYED");
    expect(await fleet.runningOn("web1")).toEqual([owner]);
  });
});

describe("in a fleet that runs one guest", () => {
  let fleet: DaemonFleet;
  let owner: string;
  beforeAll(async () => {
    fleet = await DaemonFleet.start({ guests: [builtGuest("web1")] });
  });
  beforeEach(async () => {
    fleet.writePolicy(fleetPolicy([builtGuest("web1")]));
    owner = await fleet.agreedOwner("web1");
  });
  afterAll(() => fleet?.[Symbol.asyncDispose]());

  describe("a manual start", () => {
    test("on a host that does not own the guest is suspended and destroyed, while the owner's copy keeps running", async () => {
      const other = fleet.hosts.find(({ host }) => host !== owner)?.host ?? "";
      const xml = await fleet.definitionOf(owner, "web1");
      await fleet.perform(other, { kind: "define-domain", domain: "web1", xml });
      await fleet.perform(other, { kind: "start-domain", domain: "web1", paused: false, discardSave: false });
      await fleet.until(() => fleet.runningOn("web1"), [owner]);
      await fleet.until(async () => (await fleet.stateOn(other, "web1")) ?? "absent", "shutoff");
      expect(await fleet.runningOn("web1")).toEqual([owner]);
    });

    test("is refused by libvirt's hook on another host, with a message that names the owner", async () => {
      const other = fleet.hosts.find(({ host }) => host !== owner)?.host ?? "";
      const sentence = `web1 is owned by ${owner}, not by ${other}: start it there, or move it here with \`berth move web1 --to ${other}\``;
      expect(await fleet.agent(other).hook("web1", "prepare")).toEqual({ kind: "refused", sentence });
      expect(await fleet.agent(owner).hook("web1", "prepare")).toEqual({ kind: "allowed" });
      expect(await fleet.agent(other).hook("unpromised", "prepare")).toEqual({ kind: "allowed" });
    });
  });

  describe("a restart of the agent", () => {
    test("keeps the guest running without a pause, under the same claim", async () => {
      const claimOf = () => fleet.snapshot(owner).claims.guests.find(({ guest }) => guest === "web1")?.claim;
      const before = claimOf();
      const pauses = await fleet.watch(owner, "web1");
      await fleet.stopAgent(owner);
      await fleet.startAgent(owner);
      await fleet.until(() => fleet.snapshot(owner).claims.leaseRemainingMs > 0, true);
      await fleet.until(
        () => fleet.snapshot(owner).claims.guests.find(({ guest }) => guest === "web1")?.phase,
        "running",
      );
      expect(claimOf()).toMatchObject({ owner, epoch: before?.epoch, inc: before?.inc });
      expect(pauses()).toEqual([]);
    });
  });

  describe("a policy with errors", () => {
    const bad = "bundle agent broken { this is no policy";

    test("leaves the last valid policy in force until a valid one replaces it", async () => {
      const { digest } = fleet.snapshot(owner).policy;
      fleet.writePolicy(bad);
      await fleet.until(() => fleet.snapshot(owner).policy.bad, true);
      expect(fleet.snapshot(owner).policy).toMatchObject({ digest, promises: [{ name: "web1" }] });
      expect(fleet.snapshot(owner).policy.diagnostics.map(({ severity }) => severity)).toContain("error");
      expect(await fleet.runningOn("web1")).toEqual([owner]);
      fleet.writePolicy(fleetPolicy([builtGuest("web1", { state: "down" })]));
      await fleet.until(() => fleet.runningOn("web1"), []);
      expect(fleet.snapshot(owner).policy.bad).toBe(false);
    });

    test("at agent startup promises nothing, and the host's guests keep running", async () => {
      const pauses = await fleet.watch(owner, "web1");
      await fleet.stopAgent(owner);
      fleet.writePolicy(bad, owner);
      await fleet.startAgent(owner);
      await fleet.until(() => fleet.snapshot(owner).claims.leaseRemainingMs > 0, true);
      await fleet.until(() => fleet.snapshot(owner).observation !== undefined, true);
      expect(fleet.snapshot(owner).policy).toMatchObject({ generation: 0, bad: true, promises: [] });
      // Wait longer than a lease, so that a guest without renewal or protection would have stopped.
      await fleet.until(() => fleet.snapshot(owner).upMs > 2 * profiles.lan.fenceMs, true);
      expect(await fleet.runningOn("web1")).toEqual([owner]);
      expect(pauses()).toEqual([]);
      writeFileSync(fleet.host(owner).config.policyPath, fleetPolicy([builtGuest("web1", { state: "down" })]));
      await fleet.until(() => fleet.runningOn("web1"), []);
    });
  });
});
