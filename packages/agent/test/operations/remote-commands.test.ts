import type { AgentNotice, RemoteCommand } from "@berth/p2p/agent-notice";
import type { MemberRole, MemberStatus, SendOutcome } from "@berth/p2p/peer-network";
import { describe, expect, it } from "vitest";
import { type RemoteCommandDependencies, RemoteCommands } from "../../src/operations/remote-commands.ts";
import { deliver } from "../core/host-context.ts";

type SentNotice = { readonly to: string; readonly notice: AgentNotice };
const queued: SendOutcome = { kind: "queued" };
const dropped = (reason: "unsupported" | "backlog"): SendOutcome => ({ kind: "dropped", reason });

function member(hostId: string, role: MemberRole = "voter") {
  return { hostId, peerId: `12D3-${hostId}`, addresses: [], role, disk: `disk-${hostId}`, hypervisor: true };
}

function peer(hostId: string, change: Partial<MemberStatus> = {}): MemberStatus {
  return {
    member: member(hostId),
    state: "up",
    stateAgeMs: 1,
    features: [],
    queuedBytes: 0,
    heardBy: [],
    ...change,
  };
}

function h1(change: Partial<RemoteCommandDependencies> & { readonly sent?: SendOutcome } = {}) {
  const { sent = queued, ...overrides } = change;
  const notices: SentNotice[] = [];
  const done: RemoteCommand[] = [];
  const records: string[] = [];
  const notes: string[] = [];
  const commands = new RemoteCommands({
    channel: {
      sendNotice: (to, notice) => {
        notices.push({ to, notice });
        return sent;
      },
      broadcastNotice: () => {},
      onNotice: () => () => {},
    },
    self: "h1",
    members: () => [member("h1"), member("h2"), member("h3"), member("o", "observer")],
    peers: () => [peer("h2"), peer("h3", { state: "down", heardAgeMs: 42_000, heardBy: ["h2"] })],
    execute: (command) => {
      done.push(command);
      return undefined;
    },
    record: async ({ operator, act, reason }) => void records.push(`${operator}: ${act}; ${reason}`),
    log: (text) => void notes.push(text),
    nowMs: () => 0,
    ...overrides,
  });
  return { commands, notices, done, records, notes };
}

async function idOf(notices: readonly SentNotice[]): Promise<string> {
  await expect.poll(() => notices.length).toBe(1);
  const notice = notices[0]?.notice;
  return notice?.kind === "order" ? notice.id : "";
}

const commandNotice = (command: RemoteCommand, id = "0".repeat(32)): AgentNotice => ({
  kind: "order",
  id,
  command,
  operator: "ann",
});

describe("a remote command for another host", () => {
  it("is accepted when that host confirms it, and appears in the event log and the audit trail", async () => {
    const { commands, notices, records, notes } = h1();
    const outcome = commands.send("h2", { kind: "release", guest: "web1", to: "h3" }, "ann");
    deliver(commands, "h2", { kind: "order-answer", id: await idOf(notices) });
    expect(await outcome).toEqual({ kind: "taken" });
    expect(records).toEqual(["ann: ask h2 to release web1 for h3; requested on h1"]);
    expect(notes).toEqual(["ann asked h2 to release web1 for h3: accepted"]);
  });

  it("is refused with the other host's reason", async () => {
    const { commands, notices } = h1();
    const outcome = commands.send("h2", { kind: "drain" }, "ann");
    deliver(commands, "h2", { kind: "order-answer", id: await idOf(notices), refusal: "it is a witness" });
    expect(await outcome).toEqual({ kind: "refused", reason: "it is a witness" });
  });

  it("ignores responses from a third host or to another command", async () => {
    const { commands, notices } = h1({ responseTimeoutMs: 20 });
    const outcome = commands.send("h2", { kind: "drain" }, "ann");
    deliver(commands, "h3", { kind: "order-answer", id: await idOf(notices) });
    deliver(commands, "h2", { kind: "order-answer", id: "f".repeat(32) });
    expect(await outcome).toEqual({ kind: "unanswered", afterMs: 20 });
  });

  it.each<[string, Partial<RemoteCommandDependencies> & { readonly sent?: SendOutcome }, object]>([
    ["h9", {}, { kind: "unknown-host" }],
    ["o", {}, { kind: "not-entitled", who: "o" }],
    ["h3", {}, { kind: "not-reached", heardAgeMs: 42_000, heardBy: ["h2"] }],
    ["h2", { members: () => [member("h1", "observer"), member("h2")] }, { kind: "not-entitled", who: "h1" }],
    ["h2", { members: () => [member("h2")] }, { kind: "not-entitled", who: "h1" }],
    ["h2", { peers: () => [peer("h2", { state: "incompatible" })] }, { kind: "too-old" }],
    ["h2", { sent: dropped("unsupported") }, { kind: "too-old" }],
    ["h2", { sent: dropped("backlog") }, { kind: "not-reached", heardBy: [] }],
    ["h2", { record: () => Promise.reject(new Error("ENOSPC")) }, { kind: "not-recorded", reason: "ENOSPC" }],
  ])("reports why it cannot be sent to %s: case %#", async (host, change, outcome) => {
    expect(await h1(change).commands.send(host, { kind: "drain" }, "ann")).toEqual(outcome);
  });

  it("is not sent if the audit entry cannot be written", async () => {
    const { commands, notices } = h1({ record: () => Promise.reject(new Error("EROFS")) });
    await commands.send("h2", { kind: "drain" }, "ann");
    expect(notices).toEqual([]);
  });
});

describe("a remote command from another host", () => {
  it("is audited with its operator and origin, executed and answered", async () => {
    const { commands, notices, done, records, notes } = h1();
    deliver(commands, "h2", commandNotice({ kind: "drain" }));
    await expect.poll(() => notices).toEqual([{ to: "h2", notice: { kind: "order-answer", id: "0".repeat(32) } }]);
    expect(done).toEqual([{ kind: "drain" }]);
    expect(records).toEqual(["ann: give its guests up (drain); requested on h2"]);
    expect(notes).toEqual(["ann on h2 asked this host to give its guests up (drain): accepted"]);
  });

  it("is not executed if the audit entry cannot be written", async () => {
    const { commands, notices, done } = h1({ record: () => Promise.reject(new Error("ENOSPC")) });
    deliver(commands, "h2", commandNotice({ kind: "drain" }));
    await expect
      .poll(() => notices[0]?.notice)
      .toMatchObject({ kind: "order-answer", refusal: "it cannot write the audit trail: ENOSPC" });
    expect(done).toEqual([]);
  });

  it("is not executed if its sender was removed meanwhile", async () => {
    const { commands, notices, done } = h1({ peers: () => [] });
    deliver(commands, "h2", commandNotice({ kind: "drain" }));
    await expect.poll(() => notices[0]?.notice).toMatchObject({ refusal: "h2 is not a member" });
    expect(done).toEqual([]);
  });

  it("is refused without an audit entry above the sender's rate limit, while other senders are still served", async () => {
    let nowMs = 0;
    const peers = () => [peer("h2"), peer("h3")];
    const { commands, notices, done, records } = h1({ nowMs: () => nowMs, peers });
    for (let sent = 0; sent < 30; sent += 1) deliver(commands, "h2", commandNotice({ kind: "undrain" }));
    deliver(commands, "h3", commandNotice({ kind: "undrain" }));
    await expect.poll(() => notices.length).toBe(31);
    expect([done.length, records.length]).toEqual([21, 21]);
    nowMs = 1_000;
    for (let sent = 0; sent < 5; sent += 1) deliver(commands, "h2", commandNotice({ kind: "undrain" }));
    await expect.poll(() => notices.length).toBe(36);
    expect(done.length).toBe(23);
  });
});
