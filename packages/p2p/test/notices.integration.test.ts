import { describe, expect, it } from "vitest";
import { type FleetHost, startFleet } from "../../../test/support/peer-fleet.ts";
import { type AgentNotice, maxNoticeLength } from "../src/agent-notice.ts";
import { encodeFrame } from "../src/schemas/wire-codec.ts";
import { push, renewal } from "./support/peer-messages.ts";

const soon = { timeout: 30_000, interval: 10 };
const number = (value: number): AgentNotice => ({ kind: "members-number", number: value });
const drain: AgentNotice = { kind: "order", id: "0".repeat(32), command: { kind: "drain" }, operator: "ann" };
const definition = (length: number): AgentNotice => ({
  kind: "definition",
  guest: "web1",
  uuid: "u",
  epoch: 1,
  xml: "ä".repeat(length),
});

function noticesOf({ network }: FleetHost): { from: string; notice: AgentNotice }[] {
  const received: { from: string; notice: AgentNotice }[] = [];
  network.onNotice((from, notice) => received.push({ from, notice }));
  return received;
}

describe("notices", () => {
  it("are delivered to one peer or to all, with their sender, whether small or large", async () => {
    await using fleet = await startFleet(3);
    const [a, b, c] = fleet.hosts.map(noticesOf);
    expect(fleet.host(0).network.sendNotice("h1", number(7))).toEqual({ kind: "queued" });
    fleet.host(2).network.broadcastNotice(definition(200_000));
    await expect.poll(() => b?.length, soon).toBe(2);
    expect(b).toContainEqual({ from: "h0", notice: number(7) });
    expect(b).toContainEqual({ from: "h2", notice: definition(200_000) });
    await expect.poll(() => a, soon).toEqual([{ from: "h2", notice: definition(200_000) }]);
    expect(c).toEqual([]);
  });

  it("above the size limit are dropped with a log line that names the guest", async () => {
    await using fleet = await startFleet(2);
    const { network, log } = fleet.host(0);
    expect(network.sendNotice("h1", definition(maxNoticeLength))).toEqual({ kind: "dropped", reason: "oversize" });
    expect(log.some(({ code, text }) => code === "oversize" && text.includes("definition of guest web1"))).toBe(true);
    expect(network.sendNotice("h1", number(1))).toEqual({ kind: "queued" });
  });

  it("with remote commands are neither sent to observers nor accepted from them", async () => {
    await using fleet = await startFleet(2, { role: (index) => (index === 1 ? "observer" : "voter") });
    const [voter, observer] = [fleet.host(0), fleet.host(1)];
    expect(voter.network.sendNotice("h1", drain)).toEqual({ kind: "dropped", reason: "not-entitled" });
    const received = noticesOf(voter);
    observer.network.sendNotice("h0", drain);
    observer.network.sendNotice("h0", number(1));
    await expect.poll(() => received, soon).toEqual([{ from: "h1", notice: number(1) }]);
    expect(voter.network.counters()["role-refused"]).toBe(1);
  });

  it.each<[string, object]>([
    ["a command that cannot be sent remotely", { command: { kind: "confirm-dead", host: "h1", operator: "ann" } }],
    ["an unknown field", { command: { kind: "drain", force: true } }],
    ["a malformed id", { id: "1" }],
    ["no operator", { operator: "" }],
  ])("with a remote command that has %s are rejected as malformed, and the link stays open", async (_what, change) => {
    await using fleet = await startFleet(2);
    const [a, b] = [fleet.host(0), fleet.host(1)];
    const received = noticesOf(b);
    a.network.sendNotice("h1", { ...drain, ...change } as AgentNotice);
    a.network.sendNotice("h1", number(1));
    await expect.poll(() => received, soon).toEqual([{ from: "h0", notice: number(1) }]);
    expect(b.network.counters().malformed).toBe(1);
  });

  it("with guest definitions are neither sent to observers nor accepted from them", async () => {
    await using fleet = await startFleet(2, { role: (index) => (index === 1 ? "observer" : "voter") });
    const [a, b] = [fleet.host(0), fleet.host(1)];
    expect(a.network.sendNotice("h1", definition(1))).toEqual({ kind: "dropped", reason: "not-entitled" });
    const received = noticesOf(a);
    b.network.sendNotice("h0", definition(1));
    b.network.sendNotice("h0", number(1));
    await expect.poll(() => received, soon).toEqual([{ from: "h1", notice: number(1) }]);
    expect(a.network.counters()["role-refused"]).toBe(1);
  });
});

describe("an observer", () => {
  it("does not send votes or gossip that peers would refuse, but may send digests", async () => {
    await using fleet = await startFleet(2, { role: (index) => (index === 1 ? "observer" : "voter") });
    const [voter, observer] = [fleet.host(0), fleet.host(1)];
    expect(observer.network.broadcast(push("h1", 1))).toEqual({ kind: "dropped", reason: "not-entitled" });
    expect(observer.network.send("h0", renewal(1))).toEqual({ kind: "dropped", reason: "not-entitled" });
    const digest = { kind: "gossip-digest", fleet: "test", cfg: 1, digests: [1] } as const;
    expect(observer.network.send("h0", digest)).toEqual({ kind: "queued" });
    await expect.poll(() => voter.heard, soon).toEqual([{ from: "h1", message: digest }]);
    expect(voter.network.counters()["role-refused"]).toBe(0);
  });
});

describe("a member that floods its link", () => {
  it("is rate-limited, and is served again when it slows down", async () => {
    await using fleet = await startFleet(2);
    const [a, b] = [fleet.host(0), fleet.host(1)];
    const received = noticesOf(b);
    const frame = encodeFrame({ t: "notice", id: 1, part: 1, parts: 2, text: "x".repeat(15_000) });
    const link = () => a.network.links?.get("h1");
    await expect
      .poll(
        () => {
          for (let sent = 0; sent < 60; sent += 1) link()?.send(frame, "bulk");
          return b.network.counters().flooded;
        },
        { timeout: 10_000, interval: 5 },
      )
      .toBeGreaterThan(0);
    expect(b.log.some(({ code, host }) => code === "flooded" && host === "h0")).toBe(true);
    await expect
      .poll(
        () => {
          a.network.sendNotice("h1", number(1));
          return received.length;
        },
        { ...soon, interval: 100 },
      )
      .toBeGreaterThan(0);
    expect(b.network.members()[0]?.state).toBe("up");
  });
});
