import type { AgentNotice } from "@berth/p2p/agent-notice";
import { noticeSchema } from "@berth/p2p/schemas/notice-schema";
import { describe, expect, it } from "vitest";
import type { AgentEvent } from "../../src/core/events/event-file.ts";
import { EventFeed } from "../../src/status/peer-status/event-feed.ts";
import { deliver } from "../core/host-context.ts";

const atMs = Date.UTC(2026, 4, 17, 12);
const event = (id: number, change: Partial<AgentEvent> = {}): AgentEvent => ({
  id,
  life: 1,
  at: new Date(atMs).toISOString(),
  level: "info",
  code: "CLAIMED",
  text: "",
  guest: "web1",
  ...change,
});

function createFeed(clockMs = atMs) {
  const sent: AgentNotice[] = [];
  const send = (notice: AgentNotice) => void sent.push(notice);
  const channel = {
    broadcastNotice: send,
    sendNotice: (_host: string, notice: AgentNotice) => {
      send(notice);
      return { kind: "queued" } as const;
    },
    onNotice: () => () => {},
  };
  return { told: sent, journals: new EventFeed({ channel, wallMs: () => clockMs }) };
}

describe("EventFeed", () => {
  it("publishes each event about a guest or host once, truncated to fit the wire format", () => {
    const { told: sent, journals: feed } = createFeed();
    const { guest: _, ...general } = event(2, { code: "PASS_DONE" });
    for (const one of [event(1, { text: "x".repeat(5_000) }), general]) feed.add(one);
    feed.publish();
    feed.publish();
    expect(sent.map((notice) => notice.kind === "journal" && notice.events.map(({ id }) => id))).toEqual([[1]]);
    for (const notice of sent) expect(noticeSchema.parse(notice)).toEqual(notice);
  });

  it("stores each received event once, with its time converted to the receiver's clock", () => {
    const [sender, receiver] = [createFeed(), createFeed(atMs + 3_600_000)];
    sender.journals.add(event(1));
    sender.journals.publish();
    sender.journals.onPeerUp("h2");
    for (const notice of sender.told) deliver(receiver.journals, "h1", notice);
    expect(receiver.journals.received.get("h1")).toEqual([expect.objectContaining({ id: 1, atMs: atMs + 3_600_000 })]);
    receiver.journals.onMembersChanged(new Set(["h2"]));
    expect(receiver.journals.received.size).toBe(0);
  });

  it("sends only the newest events of a large burst", () => {
    const { told: sent, journals: feed } = createFeed();
    for (let id = 1; id <= 10_000; id += 1) feed.add(event(id));
    for (let second = 0; second < 20; second += 1) feed.publish();
    const ids = sent.flatMap((notice) => (notice.kind === "journal" ? notice.events.map(({ id }) => id) : []));
    expect(ids.length).toBeLessThanOrEqual(600);
    expect(ids.at(-1)).toBe(10_000);
  });
});

it("corrects the time of a peer's event whose first notice was delayed", () => {
  const feed = new EventFeed({ channel: {} as never, wallMs: () => 50_000 });
  const events = [{ id: 1, atMs: 10_000, level: "warning", code: "PEER_DOWN", text: "" } as const];
  for (const wallClockMs of [10_000, 50_000, 20_000])
    feed.handlers.journal?.("h2", { kind: "journal", wallClockMs, events });
  expect(feed.received.get("h2")).toEqual(events);
});
