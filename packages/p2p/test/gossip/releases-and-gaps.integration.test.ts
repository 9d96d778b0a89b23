import { TopicValidatorResult } from "@libp2p/gossipsub";
import { describe, expect, it } from "vitest";
import { Fleet, gossipHeard, startFleet } from "../../../../test/support/peer-fleet.ts";
import { protocolFeatures } from "../../src/transport/protocol-names.ts";
import { push, renewal } from "../support/peer-messages.ts";

const soon = { timeout: 30_000, interval: 10 };

describe("protocol version negotiation", () => {
  it("uses the newest version that both agents support, for gossip too", async () => {
    const internals = (index: number) => ({ majors: index === 0 ? [2, 1] : [1], features: [`level-${7 - index}`] });
    await using fleet = await startFleet(3, { internals });
    const [newer, older] = [fleet.host(0), fleet.host(1)];
    expect(newer.network.links?.get("h1")?.major).toBe(1);
    newer.network.send("h1", renewal(1));
    newer.network.broadcast(push("h0", 1));
    older.network.broadcast(push("h1", 2));
    await expect.poll(() => older.heard.length, soon).toBe(2);
    await expect.poll(() => gossipHeard(newer), soon).toEqual([2]);
    expect(newer.network.members()[0]?.features).toEqual(["level-6"]);
  });

  it("exchanges only gossip with an outdated peer, and keeps its link", async () => {
    const outdated = protocolFeatures.filter((name) => name !== "volume-objects" && !name.startsWith("level-"));
    await using fleet = new Fleet({ internals: (index) => (index === 1 ? { features: outdated } : {}) });
    const [current, old] = [await fleet.add(), await fleet.add()];
    for (const [index, { network }] of fleet.hosts.entries()) network.replaceMembers(fleet.membersFor(index));
    await expect.poll(() => current.network.liveness(), soon).toMatchObject([{ state: "incompatible", isHeard: true }]);
    await expect.poll(() => old.network.members()[0]?.state, soon).toBe("up");
    const notices: unknown[] = [];
    current.network.onNotice((_, notice) => notices.push(notice));
    const [notice, dropped] = [
      { kind: "members-number", number: 1 } as const,
      { kind: "dropped", reason: "unsupported" },
    ];
    expect([current.network.send("h1", renewal(1)), current.network.sendNotice("h1", notice)]).toEqual([
      dropped,
      dropped,
    ]);

    // The link keeps the order of these three, so the gossip shows that the others have arrived.
    const sent = [
      old.network.send("h0", renewal(2)),
      old.network.sendNotice("h0", notice),
      old.network.send("h0", push("h1", 3)),
    ];
    expect(sent.map(({ kind }) => kind)).toEqual(["queued", "queued", "queued"]);
    await expect.poll(() => gossipHeard(current), soon).toEqual([3]);
    expect([current.heard.length, notices]).toEqual([1, []]);
    current.network.send("h1", push("h0", 4));
    await expect.poll(() => gossipHeard(old), soon).toEqual([4]);
  });

  it("uses the newer version between two agents of the newer release", async () => {
    await using fleet = await startFleet(2, { internals: () => ({ majors: [2, 1] }) });
    expect(fleet.host(0).network.links?.get("h1")?.major).toBe(2);
    fleet.host(0).network.broadcast(push("h0", 1));
    await expect.poll(() => gossipHeard(fleet.host(1)), soon).toEqual([1]);
  });

  it("reports agents without a common version as incompatible", async () => {
    await using fleet = new Fleet({ internals: (index) => ({ majors: index === 0 ? [3, 2] : [1] }) });
    await fleet.add();
    await fleet.add();
    fleet.introduce();
    const states = () => fleet.hosts.map(({ network }) => network.members()[0]?.state);
    await expect.poll(states, soon).toContain("incompatible");
    expect(fleet.hosts.some(({ log }) => log.some(({ code }) => code === "incompatible"))).toBe(true);
  });
});

describe("lost gossip", () => {
  it("is pulled from its origin and delivered once, even if it was the last batch", async () => {
    await using fleet = await startFleet(2);
    const [a, b] = [fleet.host(0), fleet.host(1)];
    const validators = b.network.node?.services.gossip.topicValidators;
    const [topic, real] = [...(validators ?? [])][0] ?? [];
    if (validators === undefined || topic === undefined || real === undefined) throw new RangeError("no topic");
    a.network.broadcast(push("h0", 1));
    await expect.poll(() => gossipHeard(b), soon).toEqual([1]);
    validators.set(topic, () => TopicValidatorResult.Ignore);
    for (const seq of [2, 3]) a.network.broadcast(push("h0", seq));
    await expect.poll(() => gossipHeard(b), soon).toEqual([1, 2, 3]);
    validators.set(topic, real);
    a.network.broadcast(push("h0", 4));
    await expect.poll(() => gossipHeard(b), soon).toEqual([1, 2, 3, 4]);
    expect(b.network.counters()["gap-pulled"]).toBeGreaterThanOrEqual(2);
    expect(b.network.counters()).toMatchObject({ "gap-lost": 0, replayed: 0 });
  });

  it("stays lost when pulls are disabled", async () => {
    await using fleet = await startFleet(2, { guards: { pullGaps: false } });
    const [a, b] = [fleet.host(0), fleet.host(1)];
    const validators = b.network.node?.services.gossip.topicValidators;
    const [topic, real] = [...(validators ?? [])][0] ?? [];
    if (validators === undefined || topic === undefined || real === undefined) throw new RangeError("no topic");
    let ignored = 0;
    validators.set(topic, () => {
      ignored += 1;
      return TopicValidatorResult.Ignore;
    });
    a.network.broadcast(push("h0", 1));
    await expect.poll(() => ignored, soon).toBe(1);
    validators.set(topic, real);
    a.network.broadcast(push("h0", 2));
    await expect.poll(() => gossipHeard(b), soon).toEqual([2]);
    expect(b.network.counters()["gap-pulled"]).toBe(0);
  });
});
