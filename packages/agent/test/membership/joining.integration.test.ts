import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { joinFleet, rekeyHost } from "@berth/fleet/membership/join-fleet";
import { listenForJoins } from "@berth/fleet/membership/join-listener";
import { readTokens, revokeTokens } from "@berth/fleet/membership/token-store";
import { formatToken, parseToken } from "@berth/fleet/membership/token-text";
import { openRecordStore } from "@berth/fleet/store/open-record-store";
import { createHostKey, loadHostKey } from "@berth/p2p/identity/host-key";
import { lpStream } from "@libp2p/utils";
import { multiaddr } from "@multiformats/multiaddr";
import { describe, expect, it } from "vitest";
import { startBare } from "../../../../test/support/hostile-host.ts";
import { MembershipFixture, type RunningHost, soon, upOf } from "./membership-fixture.ts";

const refused = (why: RegExp) => ({ code: "TOKEN_REFUSED", message: expect.stringMatching(why) });

async function startFirstHost(fixture: MembershipFixture, fleet?: string): Promise<RunningHost> {
  const { stateDir } = await fixture.create("h1", fleet);
  return await fixture.start(stateDir);
}

describe("joining", () => {
  it.each(["member", "observer"] as const)(
    "takes the role that a token for a %s grants, and is refused if it needs a higher one",
    async (role) => {
      await using fixture = new MembershipFixture();
      const first = await startFirstHost(fixture);
      const token = await fixture.token(first.stateDir, { role });
      const refusal = { ...refused(/admits a host as/), remedy: expect.stringContaining(`--${role}`) };
      await expect(fixture.join(token, "w", { hypervisor: false })).rejects.toMatchObject(refusal);
      await expect(fixture.join(token, "h2", { role: "voter" })).rejects.toMatchObject(refusal);
      const { members } = await fixture.join(token, "h2");
      expect(members.members.at(-1)).toMatchObject({ hostId: "h2", role, hypervisor: role === "member" });
    },
  );

  it("adds a host and a witness to a fleet, after which all three are connected", async () => {
    await using fixture = new MembershipFixture();
    const first = await startFirstHost(fixture);
    const tokens = [await fixture.token(first.stateDir), await fixture.token(first.stateDir)];
    const h2 = await fixture.join(tokens[0] ?? "", "h2");
    const witness = await fixture.join(tokens[1] ?? "", "w", { hypervisor: false });
    expect(witness).toMatchObject({ fleet: "blue", self: "w", hypervisor: false, founding: first.home.founding });
    const hosts = [first, await fixture.start(h2.stateDir), await fixture.start(witness.stateDir)];
    await expect.poll(() => hosts.map(upOf), soon).toEqual([2, 2, 2]);
    for (const { manager } of hosts) {
      expect(manager.members.members.map(({ hostId, role, hypervisor }) => [hostId, role, hypervisor])).toEqual([
        ["h1", "voter", true],
        ["h2", "voter", true],
        ["w", "voter", false],
      ]);
    }
    expect(first.network.counters().joined).toBe(2);
  });

  it("gives the new host a voter ID and the member list, but not the fleet key", async () => {
    await using fixture = new MembershipFixture();
    const first = await startFirstHost(fixture);
    const { stateDir, members } = await fixture.join(await fixture.token(first.stateDir), "h2");
    const store = await openRecordStore(join(stateDir, "store"));
    expect(store.load()).toEqual([{ kind: "voter-disk", value: { voter: store.diskId } }]);
    await store.close();
    expect(members.members.find(({ hostId }) => hostId === "h2")?.disk).toBe(store.diskId);
    expect(() => readFileSync(join(stateDir, "fleet.key"))).toThrow();
    expect(openFleetHome(stateDir).members).toEqual(first.manager.members);
  });

  it("admits two hosts that join concurrently with separate tokens", async () => {
    await using fixture = new MembershipFixture();
    const first = await startFirstHost(fixture);
    const tokens = [await fixture.token(first.stateDir), await fixture.token(first.stateDir)];
    await Promise.all(tokens.map((token, index) => fixture.join(token, `n${index}`)));
    expect(first.manager.members.number).toBe(3);
    expect(first.manager.members.members.map(({ hostId }) => hostId).sort()).toEqual(["h1", "n0", "n1"]);
  });

  it("waits for an inviter whose agent starts later", async () => {
    await using fixture = new MembershipFixture();
    const { stateDir } = await fixture.create("h1");
    const reasons: string[] = [];
    const token = await fixture.token(stateDir);
    const joining = fixture.join(token, "h2", { waitMs: 20_000, onWaiting: (why) => reasons.push(why) });
    await expect.poll(() => reasons.length, soon).toBeGreaterThan(0);
    await fixture.start(stateDir);
    expect((await joining).self).toBe("h2");
  });

  it("can be retried with the same token by a host that lost the response, but not by another host", async () => {
    await using fixture = new MembershipFixture();
    const first = await startFirstHost(fixture);
    const token = await fixture.token(first.stateDir);
    const { stateDir } = await fixture.join(token, "h2");
    for (const name of ["fleet.json", "members.json"]) rmSync(join(stateDir, name));
    await expect(fixture.join(token, "h3")).rejects.toMatchObject(refused(/already used by h2/));
    const listen = first.home.listen;
    const again = await joinFleet(stateDir, { token, host: "h2", release: "0", listen });
    expect(again.members.members.map(({ hostId }) => hostId)).toEqual(["h1", "h2"]);
  });

  it("lets a wiped host replace its member entry with a token created for it", async () => {
    await using fixture = new MembershipFixture();
    const [first] = await fixture.startFleet(2);
    if (first === undefined) throw new RangeError("two hosts were started");
    const before = first.manager.members.members[1];
    await expect(fixture.join(await fixture.token(first.stateDir), "h2")).rejects.toMatchObject(
      refused(/already has a host h2: choose another name/),
    );
    const home = await fixture.join(await fixture.token(first.stateDir, { forHost: "h2" }), "h2");
    const after = home.members.members[1];
    expect(after).toMatchObject({ hostId: "h2" });
    expect([after?.peerId, after?.disk]).not.toEqual([before?.peerId, before?.disk]);
    await fixture.start(home.stateDir);
    await expect
      .poll(() => first.network.members().find(({ state }) => state === "up")?.member.peerId, soon)
      .toBe(after?.peerId);
  });
});

describe("a host's own key", () => {
  it("is rotated with a token created for the host, keeping its name and disk and invalidating the old key", async () => {
    await using fixture = new MembershipFixture();
    const [first, second] = (await fixture.startFleet(2)) as [RunningHost, RunningHost];
    const before = first.manager.members.members[1];
    await second.stop();
    const keyFile = join(second.stateDir, "host.key");
    const oldKey = readFileSync(keyFile);
    const token = await fixture.token(first.stateDir, { forHost: "h2" });
    await rekeyHost(second.stateDir, { token, release: "0" });
    const again = await fixture.start(second.stateDir);
    await expect.poll(() => [upOf(first), upOf(again)], soon).toEqual([1, 1]);
    const after = first.manager.members.members[1];
    expect(after).toEqual({ ...before, peerId: again.network.peerId });
    expect(after?.peerId).not.toBe(before?.peerId);
    await again.stop();
    writeFileSync(keyFile, oldKey);
    const oldKeyHost = await fixture.start(second.stateDir);
    // The keys determine which of two hosts dials, so dial explicitly with the old key.
    const address = multiaddr(`${first.network.addresses[0]}/p2p/${first.network.peerId}`);
    await oldKeyHost.network.node?.dial(address).catch(() => {});
    await expect.poll(() => first.network.counters()["unknown-peer"], soon).toBeGreaterThan(0);
    await expect.poll(() => upOf(first), soon).toBe(0);
  });

  it("is not rotated with a token that is valid for any host", async () => {
    await using fixture = new MembershipFixture();
    const [first, second] = (await fixture.startFleet(2)) as [RunningHost, RunningHost];
    await second.stop();
    const token = await fixture.token(first.stateDir);
    await expect(rekeyHost(second.stateDir, { token, release: "0" })).rejects.toMatchObject(
      refused(/already has a host h2/),
    );
    const again = await fixture.start(second.stateDir);
    await expect.poll(() => upOf(again), soon).toBe(1);
  });

  it("is not rotated while its agent runs", async () => {
    await using fixture = new MembershipFixture();
    const home = await fixture.create("h1");
    const store = await openRecordStore(join(home.stateDir, "store"));
    const token = await fixture.token(home.stateDir, { forHost: "h1" });
    await expect(rekeyHost(home.stateDir, { token, release: "0" })).rejects.toMatchObject({ code: "STORE_LOCKED" });
    await store.close();
  });
});

describe("a token", () => {
  it("admits only one of two hosts that use it concurrently", async () => {
    await using fixture = new MembershipFixture();
    const first = await startFirstHost(fixture);
    const token = await fixture.token(first.stateDir);
    const outcomes = await Promise.allSettled([fixture.join(token, "n1"), fixture.join(token, "n2")]);
    expect(outcomes.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
    const loser = outcomes.find((outcome) => outcome.status === "rejected");
    expect(loser?.reason).toMatchObject(refused(/already used by n\d: a token works once/));
    await expect(fixture.join(token, "n3")).rejects.toMatchObject(refused(/already used/));
    expect(first.manager.members.members).toHaveLength(2);
    expect(first.network.counters()["join-refused"]).toBe(2);
  });

  it.each<[string, (fixture: MembershipFixture, first: RunningHost) => Promise<string>, RegExp]>([
    ["that has expired, by the joiner's clock", (g, { stateDir }) => g.token(stateDir, { ttlMs: -1 }), /has expired/],
    [
      "that has expired, by the inviter's clock",
      async (g, { stateDir }) => {
        const kept = await g.token(stateDir);
        const token = parseToken(await g.token(stateDir, { ttlMs: -1 }));
        return formatToken({ ...token, expiresMs: parseToken(kept).expiresMs });
      },
      /has expired/,
    ],
    [
      "that was revoked",
      async (g, { stateDir }) => {
        const token = await g.token(stateDir);
        await revokeTokens(stateDir, { nowMs: Date.now() });
        await g.token(stateDir);
        return token;
      },
      /was revoked/,
    ],
    [
      "with a wrong secret",
      async (g, { stateDir }) => formatToken({ ...parseToken(await g.token(stateDir)), secret: "x".repeat(43) }),
      /does not know this token/,
    ],
    [
      "for another fleet",
      async (g, { stateDir }) => formatToken({ ...parseToken(await g.token(stateDir)), fleet: "red" }),
      /does not accept joins to fleet red/,
    ],
    [
      "with a wrong fleet key hash",
      async (g, { stateDir }) => formatToken({ ...parseToken(await g.token(stateDir)), fleetKeyHash: "ab".repeat(32) }),
      /does not match the token: the secret was not sent/,
    ],
    [
      "with a wrong inviter key",
      async (g, { stateDir }) =>
        formatToken({ ...parseToken(await g.token(stateDir)), inviter: (await createHostKey()).peerId }),
      /not the one that created the token/,
    ],
  ])("%s is refused with a reason, and no token is used up", async (_title, make, why) => {
    await using fixture = new MembershipFixture();
    const first = await startFirstHost(fixture);
    await expect(make(fixture, first).then((token) => fixture.join(token, "h2"))).rejects.toMatchObject(refused(why));
    expect(first.manager.members.number).toBe(1);
    expect(readTokens(first.stateDir).filter(({ used }) => used !== undefined)).toEqual([]);
  });

  it("is not sent by a host that is already in a fleet", async () => {
    await using fixture = new MembershipFixture();
    const first = await startFirstHost(fixture);
    const other = await fixture.create("h1", "red");
    const token = await fixture.token(first.stateDir);
    await expect(joinFleet(other.stateDir, { token, release: "0" })).rejects.toMatchObject({ code: "FLEET_EXISTS" });
  });
});

describe("the join listener", () => {
  it("listens only while a token is open", async () => {
    await using fixture = new MembershipFixture();
    const first = await startFirstHost(fixture);
    expect(first.manager.joinAddresses).toEqual([]);
    await fixture.token(first.stateDir);
    await expect.poll(() => first.manager.joinAddresses, soon).toEqual(first.home.join.advertise);
    await revokeTokens(first.stateDir, { nowMs: Date.now() });
    await expect.poll(() => first.manager.joinAddresses, soon).toEqual([]);
  });

  async function openExchange(fixture: MembershipFixture) {
    const first = await startFirstHost(fixture);
    const token = parseToken(await fixture.token(first.stateDir));
    await expect.poll(() => first.manager.joinAddresses.length, soon).toBe(1);
    const client = await startBare(await createHostKey());
    const connection = await client.dial(multiaddr(`${token.addresses[0]}/p2p/${token.inviter}`));
    const frames = lpStream(await connection.newStream("/berth/blue/join/1"));
    await frames.read();
    return { first, token, stranger: client, frames };
  }

  it.each<[string, Uint8Array, "oversize" | "malformed"]>([
    ["an oversized request", new Uint8Array(9_000).fill(32), "oversize"],
    ["invalid JSON", Buffer.from("hello"), "malformed"],
    ["a request with an unknown field", Buffer.from('{"t":"knock","evil":1}'), "malformed"],
  ])("counts a client that sends %s, and keeps serving", async (_title, bytes, counter) => {
    await using fixture = new MembershipFixture();
    const { first, stranger: client, frames } = await openExchange(fixture);
    await frames.write(bytes);
    await expect.poll(() => first.network.counters()[counter], soon).toBe(1);
    expect(first.peerLog.some(({ code, text }) => code === counter && text.includes("invalid join request"))).toBe(
      true,
    );
    await client.stop();
    expect((await fixture.join(await fixture.token(first.stateDir), "h2")).self).toBe("h2");
  });

  it("disconnects a silent client after the timeout", async () => {
    await using fixture = new MembershipFixture();
    const { stateDir, fleet, members, founding } = await fixture.create("h1");
    const reported: string[] = [];
    const listener = await listenForJoins({
      stateDir,
      fleet,
      key: await loadHostKey(stateDir),
      listen: ["/ip4/127.0.0.1/tcp/0"],
      timeoutMs: 3_000,
      fleetKey: () => members.fleetKey,
      config: () => founding,
      onJoined: () => {},
      report: (counter) => reported.push(counter),
    });
    const client = await startBare(await createHostKey());
    const connection = await client.dial(multiaddr(listener.addresses[0]));
    const frames = lpStream(await connection.newStream("/berth/blue/join/1"));
    await frames.read();
    await expect.poll(() => reported, soon).toEqual(["slow-reader"]);
    await expect.poll(() => connection.status, soon).not.toBe("open");
    await client.stop();
    await listener.stop();
  });

  it("survives a flood of idle connections, and admits a host afterward", async () => {
    await using fixture = new MembershipFixture();
    const first = await startFirstHost(fixture);
    const token = await fixture.token(first.stateDir);
    await expect.poll(() => first.manager.joinAddresses.length, soon).toBe(1);
    const [, host = "", port = ""] = /ip4\/([\d.]+)\/tcp\/(\d+)/.exec(first.manager.joinAddresses[0] ?? "") ?? [];
    const before = process.memoryUsage().rss;
    const sockets: Socket[] = Array.from({ length: 300 }, () => connect(Number(port), host).on("error", () => {}));
    await expect.poll(() => first.network.counters().refused, soon).toBeGreaterThan(200);
    expect(process.memoryUsage().rss - before).toBeLessThan(64 * 1024 * 1024);
    for (const socket of sockets) socket.destroy();
    expect((await fixture.join(token, "h2", { waitMs: 15_000 })).self).toBe("h2");
  });
});
