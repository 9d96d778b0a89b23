import type { AgentNotice, RemoteCommand } from "@berth/p2p/agent-notice";
import type { MemberRole, MemberStatus, SendOutcome } from "@berth/p2p/peer-network";
import { protocolFeatures } from "@berth/p2p/transport/protocol-names";
import { assert, describe, expect, it, onTestFinished, vi } from "vitest";
import { createPeerRpc } from "../../src/core/peer-rpc.ts";
import { orderCalls, type RemoteCommandDependencies, RemoteCommands } from "../../src/operations/remote-commands.ts";
import { remoteFailure } from "../../src/operations/remote-failure.ts";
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
  const network = {
    self: "h1",
    members: () => ["h2", "h3"].map((host) => peer(host, { features: protocolFeatures })),
    onPeerUp: () => () => {},
    onPeerDown: () => () => {},
    sendNotice(to: string, notice: AgentNotice) {
      notices.push({ to, notice });
      return sent;
    },
  };
  const rpc = createPeerRpc(network, orderCalls);
  const commands = new RemoteCommands({
    rpc,
    self: "h1",
    members: () => [member("h1"), member("h2"), member("h3"), member("o", "observer")],
    peers: () => [peer("h2"), peer("h3", { state: "down", heardAgeMs: 42_000, heardBy: ["h2"] })],
    execute: async (command) => void done.push(command),
    record: async ({ operator, act, reason }) => void records.push(`${operator}: ${act}; ${reason}`),
    log: (text) => void notes.push(text),
    nowMs: () => 0,
    ...overrides,
  });
  return { commands, rpc, notices, done, records, notes };
}

async function idOf(notices: readonly SentNotice[]): Promise<string> {
  await expect.poll(() => notices.length).toBe(1);
  const notice = notices[0]?.notice;
  return notice?.kind === "job-call" ? notice.id : "";
}

const commandNotice = (command: RemoteCommand): AgentNotice => ({
  kind: "job-call",
  id: "0".repeat(32),
  call: "order",
  body: { command, operator: "ann" },
});
const accepted = (id: string) => ({ kind: "job-answer", id, body: {} }) as const;

describe("a remote command for another host", () => {
  it("is accepted when that host confirms it, and appears in the event log and the audit trail", async () => {
    const { commands, rpc, notices, records, notes } = h1();
    const outcome = commands.send("h2", { kind: "release", guest: "web1", to: "h3" }, "ann");
    deliver(rpc, "h2", accepted(await idOf(notices)));
    expect(await outcome).toEqual({ kind: "taken" });
    expect(records).toEqual(["ann: ask h2 to release web1 for h3; requested on h1"]);
    expect(notes).toEqual(["ann asked h2 to release web1 for h3: accepted"]);
  });

  it("is refused with the other host's reason, code and remedy", async () => {
    const { commands, rpc, notices } = h1();
    const sent = commands.send("h2", { kind: "drain" }, "ann");
    const failure = { code: "REFUSED", message: "it is held", remedy: "end the hold" };
    deliver(rpc, "h2", { ...accepted(await idOf(notices)), failure });
    const outcome = await sent;
    assert(outcome.kind === "refused");
    expect(remoteFailure("h2", outcome, {} as never)).toMatchObject({ ...failure, message: "h2 refused: it is held" });
  });

  it("ignores responses from a third host or to another command", async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const { commands, rpc, notices } = h1();
    const outcome = commands.send("h2", { kind: "drain" }, "ann");
    await vi.advanceTimersByTimeAsync(0);
    deliver(rpc, "h3", accepted(await idOf(notices)));
    deliver(rpc, "h2", accepted("f".repeat(32)));
    await vi.runAllTimersAsync();
    expect(await outcome).toEqual({ kind: "unanswered", afterMs: 3_000 });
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
    const { rpc, notices, done, records, notes } = h1();
    deliver(rpc, "h2", commandNotice({ kind: "drain" }));
    await expect.poll(() => notices).toEqual([{ to: "h2", notice: accepted("0".repeat(32)) }]);
    expect(done).toEqual([{ kind: "drain" }]);
    expect(records).toEqual(["ann: give its guests up (drain); requested on h2"]);
    expect(notes).toEqual(["ann on h2 asked this host to give its guests up (drain): accepted"]);
  });

  it("is not executed if the audit entry cannot be written", async () => {
    const { rpc, notices, done } = h1({ record: () => Promise.reject(new Error("ENOSPC")) });
    deliver(rpc, "h2", commandNotice({ kind: "drain" }));
    await expect
      .poll(() => notices[0]?.notice)
      .toMatchObject({ failure: { message: "it cannot write the audit trail: ENOSPC" } });
    expect(done).toEqual([]);
  });

  it("is not executed if its sender was removed meanwhile", async () => {
    const { rpc, notices, done } = h1({ peers: () => [] });
    deliver(rpc, "h2", commandNotice({ kind: "drain" }));
    await expect.poll(() => notices[0]?.notice).toMatchObject({ failure: { message: "h2 is not a member" } });
    expect(done).toEqual([]);
  });

  it("is refused without an audit entry above the sender's rate limit, while other senders are still served", async () => {
    let nowMs = 0;
    const peers = () => [peer("h2"), peer("h3")];
    const { rpc, notices, done, records } = h1({ nowMs: () => nowMs, peers });
    for (let sent = 0; sent < 30; sent += 1) deliver(rpc, "h2", commandNotice({ kind: "undrain" }));
    deliver(rpc, "h3", commandNotice({ kind: "undrain" }));
    await expect.poll(() => notices.length).toBe(31);
    expect([done.length, records.length]).toEqual([21, 21]);
    nowMs = 1_000;
    for (let sent = 0; sent < 5; sent += 1) deliver(rpc, "h2", commandNotice({ kind: "undrain" }));
    await expect.poll(() => notices.length).toBe(36);
    expect(done.length).toBe(23);
  });
});
