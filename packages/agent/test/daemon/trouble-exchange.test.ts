/** What one host has to complain of is known on every host that hears it, and what is over is not. */
import type { Act } from "@berth/claims";
import { type AgentNotice, type HostHealth, maxNoticeLength } from "@berth/p2p/agent-notice";
import { noticeSchema } from "@berth/p2p/schemas/notice-schema";
import { featureOfNotice } from "@berth/p2p/transport/notice-parts";
import { describe, expect, it } from "vitest";
import { StartFaults } from "../../src/daemon/start-faults.ts";
import { TroubleExchange } from "../../src/daemon/trouble-exchange.ts";

const none: HostHealth = { host: [], guests: [] };

function exchange(own: () => HostHealth) {
  const told: AgentNotice[] = [];
  const greeted: string[] = [];
  const channel = {
    broadcastNotice: (notice: AgentNotice) => void told.push(notice),
    sendNotice: (host: string) => {
      greeted.push(host);
      return { kind: "queued" } as const;
    },
    onNotice: () => () => {},
  };
  const disk = () => ({ id: "disk-a", commit: now.commit });
  const now = { ms: 0, commit: 7 };
  return { told, greeted, now, troubles: new TroubleExchange({ channel, own, disk, nowMs: () => now.ms }) };
}

describe("troubles", () => {
  it("are told when they change, to each host that comes up, and once more when they are over", () => {
    let own = none;
    const { told, greeted, troubles } = exchange(() => own);
    troubles.tick();
    own = { host: ["the disk is full"], guests: [{ guest: "db1", why: "no image" }] };
    troubles.tick();
    troubles.tick();
    troubles.peerUp("h3");
    own = none;
    troubles.tick();
    expect(greeted).toEqual(["h3"]);
    expect(told.map((notice) => "host" in notice && notice.host)).toEqual([[], ["the disk is full"], []]);
    for (const notice of told) expect(noticeSchema.parse(notice)).toEqual(notice);
    expect(new Set(told.map(featureOfNotice))).toEqual(new Set(["troubles"]));
  });

  it("say where the store stands when it has moved, every ten seconds at most", () => {
    const { told, now, troubles } = exchange(() => none);
    for (const [ms, commit] of [
      [0, 7],
      [9_000, 8],
      [10_000, 9],
      [19_000, 10],
      [20_000, 10],
      [40_000, 10],
    ] as const) {
      Object.assign(now, { ms, commit });
      troubles.tick();
    }
    expect(told.map((notice) => notice.kind === "troubles" && notice.disk.commit)).toEqual([7, 9, 10]);
  });

  it("fit the wire however many and long they are", () => {
    const guests = Array.from({ length: 2_000 }, (_, index) => ({ guest: `web${index}`, why: "x".repeat(3_000) }));
    const pending = guests.map(({ guest, why }) => ({ name: guest, what: why, why, tag: "next boot" }));
    const { told, troubles } = exchange(() => ({ host: Array(100).fill("y".repeat(3_000)), pending, guests }));
    troubles.tick();
    expect(noticeSchema.safeParse(told[0]).success).toBe(true);
    expect(JSON.stringify(told[0]).length).toBeLessThan(maxNoticeLength);
  });

  it("of a host are forgotten when it comes up anew, and when it is no member any more", () => {
    const { troubles } = exchange(() => none);
    for (const host of ["h2", "h3"])
      troubles.take(host, { kind: "troubles", disk: { id: "disk-b", commit: 1 }, host: ["full"], guests: [] });
    troubles.peerUp("h2");
    expect([...troubles.heard.keys()]).toEqual(["h3"]);
    troubles.retain(new Set(["h1"]));
    expect(troubles.heard.size).toBe(0);
  });
});

describe("a failed start", () => {
  const start = (guest: string): Act => ({ kind: "start-paused", guest, why: "owned" }) as Act;

  it("is remembered with its reason until a start succeeds or the promise is gone", () => {
    const faults = new StartFaults();
    for (const guest of ["db1", "web1", "old1"]) faults.ended(start(guest), { outcome: "failed", reason: "no image" });
    faults.ended(start("late1"), { outcome: "too-late" });
    faults.ended(start("web1"), { outcome: "done" });
    faults.retain((guest) => guest !== "old1");
    expect([...faults.all]).toEqual([["db1", "no image"]]);
  });
});
