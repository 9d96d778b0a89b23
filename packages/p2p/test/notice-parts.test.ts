import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { AgentNotice } from "../src/agent-notice.ts";
import { noticePartChars } from "../src/schemas/frame-schema.ts";
import { isNoticeAllowed, NoticeAssembly, splitText } from "../src/transport/notice-parts.ts";

const notice = (xml: string): AgentNotice => ({ kind: "definition", guest: "web1", uuid: "u", epoch: 3, xml });
const frames = (id: number, text: string, chars?: number) =>
  splitText(text, chars).map((chunk, part, { length }) => ({
    t: "notice" as const,
    id,
    part,
    parts: length,
    text: chunk,
  }));

describe("splitText", () => {
  it("returns bounded chunks that join to the original string and never split a character", () => {
    fc.assert(
      fc.property(fc.string({ unit: "binary" }), fc.integer({ min: 2, max: 9 }), (text, chars) => {
        const chunks = splitText(text, chars);
        expect(chunks.join("")).toBe(text);
        for (const chunk of chunks) {
          expect(chunk.length).toBeLessThanOrEqual(chars);
          expect(new TextDecoder().decode(new TextEncoder().encode(chunk))).toBe(chunk);
        }
      }),
    );
  });
});

describe("NoticeAssembly", () => {
  it("returns the notice only when its last chunk arrives", () => {
    const assembly = new NoticeAssembly();
    const all = frames(1, JSON.stringify(notice("<domain/>".repeat(5_000))));
    expect(all.length).toBeGreaterThan(2);
    for (const frame of all.slice(0, -1)) expect(assembly.take(frame)).toEqual({ kind: "waiting" });
    expect(assembly.take(all.at(-1) ?? frames(9, "")[0] ?? never())).toEqual({
      kind: "ok",
      value: notice("<domain/>".repeat(5_000)),
    });
    expect(assembly.heldChars).toBe(0);
  });

  it.each<[string, (all: ReturnType<typeof frames>) => ReturnType<typeof frames>, string[]]>([
    [
      "treats a notice that is sent twice as replayed",
      (all) => [...all, ...all],
      ["waiting", "ok", "replayed", "replayed"],
    ],
    ["ignores a notice without its first chunk", (all) => all.slice(1), ["waiting"]],
    [
      "treats a duplicate chunk as replayed",
      ([a, b]) => [a, b, b].filter((f) => f !== undefined),
      ["waiting", "ok", "replayed"],
    ],
    [
      "ignores chunks that disagree on the number of chunks",
      (all) => all.map((f) => ({ ...f, parts: 2 + f.part })),
      ["waiting", "waiting"],
    ],
    ["rejects a notice that is not JSON", () => frames(1, "{"), ["malformed"]],
    ["rejects a notice of an unknown kind", () => frames(1, '{"kind":"evil"}'), ["malformed"]],
    [
      "rejects a notice in which a host reports an invalid address",
      () => frames(1, '{"kind":"self","disk":"d","addresses":["/ip4/192.0.2.7/tcp/7946","/evil"]}'),
      ["malformed"],
    ],
    [
      "rejects a notice with an extra key",
      () => frames(1, '{"kind":"members-number","number":1,"__proto__":{}}'),
      ["malformed"],
    ],
  ])("%s", (_title, corrupt, kinds) => {
    const assembly = new NoticeAssembly();
    const all = frames(1, JSON.stringify(notice("")), 50).slice(0, 2);
    const whole = frames(1, JSON.stringify(notice("")), 60);
    expect(all.length).toBe(2);
    expect(corrupt(whole.length === 2 ? whole : all).map((frame) => assembly.take(frame).kind)).toEqual(kinds);
  });

  it("buffers at most one of many unfinished notices", () => {
    const assembly = new NoticeAssembly();
    const text = "x".repeat(noticePartChars);
    for (let id = 1; id <= 1_000; id += 1) assembly.take({ t: "notice", id, part: 0, parts: 32, text });
    expect(assembly.heldChars).toBe(noticePartChars);
  });
});

describe("an observer", () => {
  it.each<[AgentNotice, boolean]>([
    [notice(""), false],
    [{ kind: "definition-want", guests: ["web1"] }, false],
    [{ kind: "members-number", number: 1 }, true],
  ])("may exchange the notice %j: %s", (sent, allowed) => {
    expect(isNoticeAllowed("observer", sent)).toBe(allowed);
    expect(isNoticeAllowed("member", sent)).toBe(true);
  });
});

function never(): never {
  throw new RangeError("there is a last piece");
}
