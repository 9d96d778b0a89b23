import { copyFileSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { openFleetHome, setHostAddresses } from "@berth/fleet/membership/fleet-home";
import { fleetKeyFile, fleetKeyHash, loadFleetKey } from "@berth/fleet/membership/fleet-key";
import { changeMembers, rotateFleetKey } from "@berth/fleet/membership/fleet-ledger";
import { withoutMember, withRole, withSelfReport } from "@berth/fleet/membership/member-changes";
import { signMembers } from "@berth/fleet/membership/member-signing";
import { createRawKey, privateKeyOf } from "@berth/p2p/identity/ed25519";
import { multiaddr } from "@multiformats/multiaddr";
import { describe, expect, it } from "vitest";
import { freeAddress, MembershipFixture, type RunningHost, soon, upOf } from "./membership-fixture.ts";

type Three = readonly [RunningHost, RunningHost, RunningHost];
const three = (hosts: readonly RunningHost[]) => hosts as unknown as Three;
const change = ({ stateDir }: RunningHost, update: Parameters<typeof changeMembers>[2]) =>
  changeMembers(stateDir, Date.now(), update);
const pendingNotices = ({ stateDir }: RunningHost) =>
  JSON.parse(readFileSync(join(stateDir, "farewells.json"), "utf8"));

describe("a newer member list", () => {
  it("signed by a command is picked up by the local agent and then by all members", async () => {
    await using fixture = new MembershipFixture();
    const hosts = await fixture.startFleet(3);
    const [h1] = three(hosts);
    await change(h1, (body) => withRole(body, "h3", "observer"));
    await expect.poll(() => hosts.map(({ manager }) => manager.members.number), soon).toEqual([4, 4, 4]);
    for (const { stateDir, manager } of hosts) expect(openFleetHome(stateDir).members).toEqual(manager.members);
    expect(h1.network.members().find(({ member }) => member.hostId === "h3")?.member.role).toBe("observer");
  });

  it("reaches a host that was down when it reconnects, from any peer that has the list", async () => {
    await using fixture = new MembershipFixture();
    const hosts = await fixture.startFleet(3);
    const [h1, h2, h3] = three(hosts);
    await h3.stop();
    await change(h1, (body) => withRole(body, "h2", "member"));
    await expect.poll(() => h2.manager.members.number, soon).toBe(4);
    await h1.stop();
    const again = await fixture.start(h3.stateDir);
    await expect.poll(() => again.manager.members.number, soon).toBe(4);
  });

  it("gets the new entries of two signers that have each signed only their own", async () => {
    await using fixture = new MembershipFixture();
    const [h1, h2] = (await fixture.startFleet(2)) as [RunningHost, RunningHost];
    await Promise.all([h1.stop(), h2.stop()]);
    copyFileSync(join(h1.stateDir, fleetKeyFile), join(h2.stateDir, fleetKeyFile));
    const { members } = h1.manager.members;
    for (const [index, { hostId, addresses }] of members.entries())
      await change(index === 0 ? h2 : h1, (body) => withSelfReport(body, hostId, { disk: "lost", addresses }));
    const hosts = await Promise.all([h1, h2].map(({ stateDir }) => fixture.start(stateDir)));
    await expect.poll(() => hosts.map(({ manager }) => manager.members.members), soon).toEqual([members, members]);
  });

  it("still arrives if its broadcast is lost", async () => {
    await using fixture = new MembershipFixture();
    const [h1, h2] = (await fixture.startFleet(2)) as [RunningHost, RunningHost];
    h1.network.broadcastNotice = () => {};
    await change(h1, (body) => withRole(body, "h2", "member"));
    await expect.poll(() => h2.manager.members.number, soon).toBe(3);
  });

  it("is rejected if another key signed it, even when a member sends it", async () => {
    await using fixture = new MembershipFixture();
    const [h1, h2] = (await fixture.startFleet(2)) as [RunningHost, RunningHost];
    const raw = createRawKey();
    const forger = { publicKey: Buffer.from(raw.subarray(32)).toString("base64"), signer: privateKeyOf(raw) };
    const { signature: _, ...body } = h1.manager.members;
    for (const fleetKey of [body.fleetKey, forger.publicKey]) {
      const document = signMembers({ ...body, fleetKey, number: 99, members: body.members.slice(0, 1) }, forger);
      h1.network.sendNotice("h2", { kind: "members", document });
    }
    await expect.poll(() => h2.network.counters()["bad-proof"], soon).toBe(2);
    expect(h2.manager.members).toEqual(h1.manager.members);
    expect(h2.peerLog.some(({ code, host }) => code === "bad-proof" && host === "h1")).toBe(true);
  });

  it("is not replaced by a replayed older list, which is counted", async () => {
    await using fixture = new MembershipFixture();
    const [h1, h2] = (await fixture.startFleet(2)) as [RunningHost, RunningHost];
    const old = h1.manager.members;
    await change(h1, (body) => withRole(body, "h2", "member"));
    await expect.poll(() => h2.manager.members.number, soon).toBe(3);
    h1.network.sendNotice("h2", { kind: "members", document: old });
    await expect.poll(() => h2.network.counters().replayed, soon).toBe(1);
    expect(h2.manager.members.number).toBe(3);
  });
});

describe("a removed host", () => {
  it("logs its removal, is disconnected by all peers, and stays removed after a restart", async () => {
    await using fixture = new MembershipFixture();
    const hosts = await fixture.startFleet(3);
    const [h1, h2, h3] = three(hosts);
    await change(h1, (body) => withoutMember(body, "h3"));
    await expect.poll(() => h3.manager.isRemoved, soon).toBe(true);
    expect(h3.log.some(({ code, text }) => code === "FLEET_REMOVED" && text.includes("h3 was removed"))).toBe(true);
    await expect.poll(() => [upOf(h1), upOf(h2), upOf(h3)], soon).toEqual([1, 1, 0]);
    for (const { network } of [h1, h2])
      expect(network.members().map(({ member }) => member.hostId)).not.toContain("h3");
    await h3.stop();
    const again = await fixture.start(h3.stateDir);
    expect(again.manager.isRemoved).toBe(true);
  });

  it("is refused when it reconnects, if it was removed while down", async () => {
    await using fixture = new MembershipFixture();
    const hosts = await fixture.startFleet(3);
    const [h1, h2, h3] = three(hosts);
    await h3.stop();
    await change(h1, (body) => withoutMember(body, "h3"));
    await expect.poll(() => h2.manager.members.number, soon).toBe(4);
    const again = await fixture.start(h3.stateDir);
    // The keys determine which of two hosts dials, so dial explicitly.
    const address = multiaddr(`${h2.network.addresses[0]}/p2p/${h2.network.peerId}`);
    await again.network.node?.dial(address).catch(() => {});
    await expect.poll(() => h2.network.counters()["unknown-peer"], soon).toBeGreaterThan(0);
    await expect.poll(() => [upOf(h1), upOf(h2), upOf(again)], soon).toEqual([1, 1, 0]);
  });

  it("is notified by the signing host alone when it returns, if it was removed while down", async () => {
    await using fixture = new MembershipFixture();
    const hosts = await fixture.startFleet(3);
    const [h1, h2, h3] = three(hosts);
    await h3.stop();
    await expect.poll(() => upOf(h1), soon).toBe(1);
    await change(h1, (body) => withoutMember(body, "h3"));
    await expect.poll(() => h2.manager.members.number, soon).toBe(4);
    // For a short time after signing, h1 still accepts h3, in order to notify it over the normal connection.
    const known = () => h1.network.members().map(({ member }) => member.hostId);
    await expect.poll(known, soon).not.toContain("h3");
    const again = await fixture.start(h3.stateDir);
    await expect.poll(() => again.manager.isRemoved, soon).toBe(true);
    expect(again.log.some(({ code }) => code === "FLEET_REMOVED")).toBe(true);
    await expect.poll(() => h1.log.some(({ code }) => code === "FLEET_FAREWELL"), soon).toBe(true);
    expect(pendingNotices(h1)).toEqual([]);
    expect(existsSync(join(h2.stateDir, "farewells.json"))).toBe(false);
    expect(upOf(h1)).toBe(1);
  });

  it("is notified again if it was connected, but has missed the list", async () => {
    await using fixture = new MembershipFixture();
    const [h1, h2] = (await fixture.startFleet(2)) as [RunningHost, RunningHost];
    h1.network.broadcastNotice = () => {};
    h1.network.sendNotice = () => ({ kind: "queued" });
    await change(h1, (body) => withoutMember(body, "h2"));
    await expect.poll(() => h2.manager.isRemoved, soon).toBe(true);
    await expect.poll(() => pendingNotices(h1), soon).toEqual([]);
  });

  it.for([
    ["without", 2],
    ["with", 3],
  ] as const)("%s the fleet key is not called again by any signer once it has the list", async ([, signers]) => {
    await using fixture = new MembershipFixture();
    const hosts = await fixture.startFleet(3);
    const [h1, h2, h3] = three(hosts);
    for (const { stateDir } of hosts.slice(1, signers))
      copyFileSync(join(h1.stateDir, fleetKeyFile), join(stateDir, fleetKeyFile));
    // On a busy machine, the signers could disconnect before the confirmation has arrived.
    for (const { network } of [h1, h2]) network.replaceMembers = () => {};
    await change(h1, (body) => withoutMember(body, "h3"));
    await expect.poll(() => [h2.manager.members.number, h3.manager.isRemoved], soon).toEqual([4, true]);
    await expect.poll(() => [h1, h2].map(pendingNotices), soon).toEqual([[], []]);
  });
});

describe("the fleet key", () => {
  it("is rotated on one host and adopted by all, after which the old key is rejected", async () => {
    await using fixture = new MembershipFixture();
    const hosts = await fixture.startFleet(3);
    const [h1, , h3] = three(hosts);
    const oldKey = loadFleetKey(h1.stateDir);
    const token = await fixture.token(h1.stateDir);
    await h3.stop();
    const { fleetKey } = await rotateFleetKey(h1.stateDir, Date.now());
    await rotateFleetKey(h1.stateDir, Date.now());
    expect(fleetKeyHash(fleetKey)).not.toBe(fleetKeyHash(oldKey?.publicKey ?? ""));
    // h3 was down during two rotations and must follow both.
    const again = await fixture.start(h3.stateDir);
    await expect.poll(() => again.manager.members.rotations.length, soon).toBe(2);
    expect(openFleetHome(h3.stateDir).members.fleetKey).toBe(loadFleetKey(h1.stateDir)?.publicKey);
    if (oldKey === undefined) throw new RangeError("the founder has the fleet key");
    const { signature: _, rotations, ...body } = again.manager.members;
    const document = signMembers({ ...body, rotations: [], fleetKey: oldKey.publicKey, number: 99 }, oldKey);
    // Resend until the notice arrives: h1 may still be using the connection from before the restart.
    const isRefused = () => {
      h1.network.sendNotice("h3", { kind: "members", document });
      return (again.network.counters()["bad-proof"] ?? 0) > 0;
    };
    await expect.poll(isRefused, soon).toBe(true);
    expect(again.manager.members.number).toBeLessThan(99);
    await expect(fixture.join(token, "h9", { waitMs: 1 })).rejects.toMatchObject({
      code: expect.stringMatching(/TOKEN_REFUSED|OPERATION_FAILED/),
    });
  });
});

describe("voters", () => {
  it("are changed when a third host joins, at the request of the host with the fleet key only", async () => {
    await using fixture = new MembershipFixture();
    const hosts = await fixture.startFleet(3);
    const [h1, h2, h3] = three(hosts);
    await expect.poll(() => h1.operated, soon).toHaveLength(1);
    const voters = h1.manager.members.members.map(({ disk, hostId }) => ({ voter: disk, host: hostId }));
    expect(h1.operated).toEqual([{ kind: "change-voters", voters }]);
    expect([h2.operated, h3.operated]).toEqual([[], []]);
  });

  it("report their new disk ID after their disk was wiped", async () => {
    await using fixture = new MembershipFixture();
    const [h1, h2] = (await fixture.startFleet(2)) as [RunningHost, RunningHost];
    await h2.stop();
    const again = await fixture.start(h2.stateDir, "a-new-disk");
    await expect.poll(() => again.manager.members.members[1]?.disk, soon).toBe("a-new-disk");
    expect(h1.log.some(({ code, text }) => code === "MEMBER_CHANGED" && /^h2 has a new disk/.test(text))).toBe(true);
  });

  it("get a new disk ID in the member list even if the wiped host is the one with the fleet key", async () => {
    await using fixture = new MembershipFixture();
    const [h1, h2] = (await fixture.startFleet(2)) as [RunningHost, RunningHost];
    await h1.stop();
    await fixture.start(h1.stateDir, "a-new-disk");
    await expect.poll(() => h2.manager.members.members[0]?.disk, soon).toBe("a-new-disk");
  });
});

describe("a host whose address changes", () => {
  it("reports its new address, and all peers connect to it there", async () => {
    await using fixture = new MembershipFixture();
    const hosts = await fixture.startFleet(3);
    const [h1, h2, h3] = three(hosts);
    await h2.stop();
    const [address = ""] = freeAddress();
    setHostAddresses(h2.stateDir, { advertise: [address], listen: [address] });
    const again = await fixture.start(h2.stateDir);
    const addressesAt = ({ manager }: RunningHost) =>
      manager.members.members.find(({ hostId }) => hostId === "h2")?.addresses;
    await expect.poll(() => [h1, h3, again].map(addressesAt), soon).toEqual([[address], [address], [address]]);
    await expect.poll(() => [h1, h3, again].map(upOf), soon).toEqual([2, 2, 2]);
  });
});

describe("an invalid address", () => {
  it("is not added to the member list from a self-report, even an observer's", async () => {
    await using fixture = new MembershipFixture();
    const [h1, h2] = (await fixture.startFleet(2)) as [RunningHost, RunningHost];
    await change(h1, (body) => withRole(body, "h2", "observer"));
    await expect.poll(() => h2.manager.members.number, soon).toBe(3);
    h2.network.sendNotice("h1", { kind: "self", disk: "another", addresses: ["/evil"] });
    await expect.poll(() => h1.network.counters().malformed, soon).toBe(1);
    h2.network.sendNotice("h1", { kind: "self", disk: "another", addresses: h2.home.listen });
    await expect.poll(() => h1.manager.members.members[1]?.disk, soon).toBe("another");
    expect(h1.manager.members).toMatchObject({ number: 4, members: [{}, { addresses: h2.home.listen }] });
  });

  it("on the signed list does not keep agents from starting, and its host has it removed", async () => {
    await using fixture = new MembershipFixture();
    const hosts = await fixture.startFleet(3);
    const [h1, h2, h3] = three(hosts);
    const { disk = "" } = h1.manager.members.members[1] ?? {};
    await change(h1, (body) => withSelfReport(body, "h2", { disk, addresses: ["/evil", ...h2.home.listen] }));
    await expect.poll(() => hosts.map(({ manager }) => manager.members.number), soon).toEqual([4, 4, 4]);
    await Promise.all([h2.stop(), h3.stop()]);
    const again = [h1, await fixture.start(h3.stateDir), await fixture.start(h2.stateDir)];
    await expect.poll(() => again.map(upOf), soon).toEqual([2, 2, 2]);
    const listed = () => again.map(({ manager }) => manager.members.members[1]?.addresses);
    await expect.poll(listed, soon).toEqual([h2.home.listen, h2.home.listen, h2.home.listen]);
  });
});
