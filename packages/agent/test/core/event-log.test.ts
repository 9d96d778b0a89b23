import { appendFileSync, mkdirSync, readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { recordingLog } from "../../../../test/support/fake-agent.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { EventFile, type StoredEvent } from "../../src/core/events/event-file.ts";
import { EventLog, type EventLogInit } from "../../src/core/events/event-log.ts";

let directory = "";
let path = "";
/** Closed before their directory is removed, because reading may also write an entry. */
let eventLogs: EventLog[] = [];
beforeEach(() => {
  directory = testDirectory();
  path = join(directory, "events.jsonl");
  const opened: EventLog[] = [];
  eventLogs = opened;
  onTestFinished(async () => {
    for (const eventLog of opened) await eventLog.close();
  });
});

/** The wall-clock time of the tests. The host booted an hour earlier. */
const noonMs = Date.UTC(2026, 4, 17, 12);
const hourMs = 3_600_000;

function open(change: Partial<EventLogInit> = {}): EventLog {
  const { log } = recordingLog();
  const eventLog = new EventLog({ log, path, bootId: "boot-1", bootMs: () => hourMs, wallMs: () => noonMs, ...change });
  eventLogs.push(eventLog);
  return eventLog;
}

const note = (text: string) => ({ level: "info", code: "NOTE", text }) as const;
const texts = (eventLog: EventLog, id = 0, sinceMs?: number) => eventLog.since(id, sinceMs).map(({ text }) => text);

describe("EventLog", () => {
  it("reads the epoch and the command of an event that states them only in its text", async () => {
    const first = open();
    first.write({ level: "info", code: "CLAIMED", text: "web claimed, epoch 7" });
    first.write({ level: "info", code: "JOB", text: "ann began job 1a2b, `berth clone web db`" });
    await first.close();
    expect(open().since(0)).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ epoch: 7 }),
        expect.objectContaining({ command: "clone web db" }),
      ]),
    );
  });

  it("returns the entries of earlier agent runs first, with their run numbers and increasing ids", async () => {
    const first = open();
    first.write(note("a"));
    first.write(note("b"));
    await first.close();
    const second = open();
    second.write(note("c"));
    await second.close();
    const entries = open().since(0);
    expect(entries.map(({ life, text }) => `${life} ${text}`)).toEqual(["1 a", "1 b", "2 c"]);
    expect(entries.map(({ id }) => id)).toEqual([1, 2, 1001]);
    expect(Object.keys(entries[0] ?? {}).sort()).toEqual(["at", "code", "id", "level", "life", "text"]);
  });

  it("never reuses an id, even if a crash lost the last entries", async () => {
    const first = open();
    first.write(note("a"));
    await first.close();
    const { size } = statSync(path);
    first.write(note("seen by an operator"));
    await first.close();
    truncateSync(path, size);
    const second = open();
    second.write(note("b"));
    expect(texts(second, 2)).toEqual(["b"]);
  });

  it("starts at id 1 and agent run 1 if there is no file", () => {
    const eventLog = open();
    eventLog.write(note("a"));
    expect(eventLog.since(0)).toMatchObject([{ id: 1, life: 1, text: "a" }]);
  });

  it("reads only the end of an oversized file", async () => {
    const file = (fileBytes: number) => new EventFile({ path, onProblem: () => {}, fileBytes });
    const grown = file(1e9);
    const entry = { life: 1, at: "2026-05-17T12:00:00.000Z", boot: "boot-1", bootMs: 1, ...note("x".repeat(100)) };
    for (let id = 1; id <= 1_500; id += 1) grown.append({ ...entry, id });
    await grown.flush();
    const { events, damaged } = file(10_000).read();
    expect([events.at(-1)?.id, damaged]).toEqual([1_500, 0]);
    expect(events.length).toBeLessThan(200);
  });

  it("reports and skips a torn last entry, and keeps later entries intact", async () => {
    const first = open();
    first.write(note("a"));
    first.write(note("b"));
    await first.close();
    truncateSync(path, statSync(path).size - 20);
    const second = open();
    second.write(note("c"));
    await second.close();
    expect(second.since(0)).toMatchObject([
      { life: 1, text: "a" },
      { life: 2, code: "JOURNAL_TORN", level: "warning" },
      { life: 2, text: "c" },
      { life: 2, code: "JOURNAL_DAMAGED", text: expect.stringContaining("1 entry of the event log is damaged") },
    ]);
  });

  it("skips and reports a corrupted line in the middle", async () => {
    const first = open();
    for (const text of ["a", "b", "c"]) first.write(note(text));
    await first.close();
    writeFileSync(path, readFileSync(path, "utf8").replace('"text":"b"', '"text":"B"'));
    const second = open();
    expect(texts(second).slice(0, 2)).toEqual(["a", "c"]);
    expect(second.since(0).at(-1)).toMatchObject({ code: "JOURNAL_DAMAGED" });
  });

  it("works without a writable file, and logs that once", async () => {
    const { log, lines } = recordingLog();
    const eventLog = open({ log, path: join(directory, "absent", "events.jsonl") });
    eventLog.write(note("a"));
    await eventLog.close();
    eventLog.write(note("b"));
    await eventLog.close();
    expect(texts(eventLog)).toEqual(["a", "b"]);
    expect(lines.filter(({ code }) => code === "EVENTS_NOT_KEPT")).toHaveLength(1);
  });
});

describe("the age of an entry", () => {
  it("follows the boot-time clock within one boot, regardless of wall-clock steps", async () => {
    const ahead = open({ wallMs: () => noonMs + 24 * hourMs, bootMs: () => hourMs });
    ahead.write(note("two hours ago, by a clock a day ahead"));
    await ahead.close();
    const behind = open({ wallMs: () => noonMs - 24 * hourMs, bootMs: () => 2.9 * hourMs });
    behind.write(note("six minutes ago, by a clock a day behind"));
    await behind.close();
    const now = open({ bootMs: () => 3 * hourMs });
    expect(texts(now, 0, noonMs - hourMs)).toEqual(["six minutes ago, by a clock a day behind"]);
    expect(texts(now, 0, noonMs - 3 * hourMs)).toHaveLength(2);
  });

  it("follows the wall clock for entries from before the last boot", async () => {
    const before = open({ bootId: "boot-0", bootMs: () => 500 * hourMs, wallMs: () => noonMs - 2 * hourMs });
    before.write(note("two hours ago"));
    await before.close();
    expect(texts(open(), 0, noonMs - hourMs)).toEqual([]);
    expect(texts(open(), 0, noonMs - 3 * hourMs)).toEqual(["two hours ago"]);
  });
});

describe("the event log's files", () => {
  const event = (id: number): StoredEvent => ({
    id,
    life: 1,
    at: "2026-05-17T12:00:00.000Z",
    level: "info",
    code: "X",
    text: "x".repeat(200),
    boot: "boot-1",
    bootMs: 1,
  });
  const file = () => new EventFile({ path, onProblem: () => {}, fileBytes: 10_000 });

  it("rotate between two bounded files that hold the newest entries without gaps", async () => {
    const events = file();
    for (let id = 1; id <= 500; id += 1) {
      events.append(event(id));
      await events.flush();
    }
    expect(statSync(path).size).toBeLessThan(10_500);
    expect(statSync(`${path}.1`).size).toBeLessThan(10_500);
    const ids = file()
      .read()
      .events.map(({ id }) => id);
    expect(ids.length).toBeGreaterThan(30);
    expect(ids).toEqual(Array.from({ length: ids.length }, (_, index) => 501 - ids.length + index));
    expect(file().end()).toEqual({ lastId: 500, lastAgentRun: 1, isTorn: false, isUnfinished: true });
  });

  it("yield the last id even if the newer file has no complete entry", async () => {
    const events = file();
    events.append(event(7));
    await events.flush();
    const { renameSync } = await import("node:fs");
    renameSync(path, `${path}.1`);
    appendFileSync(path, "half a li");
    expect(file().end()).toEqual({ lastId: 7, lastAgentRun: 1, isTorn: true, isUnfinished: true });
  });

  it("accept entries again after a failed write that left a partial line", async () => {
    const away = join(directory, "away");
    const problems: number[] = [];
    const file = new EventFile({ path: join(away, "e"), onProblem: (_error, dropped) => void problems.push(dropped) });
    const event = (id: number): StoredEvent => ({ ...note("x"), id, life: 1, at: "t", boot: "b", bootMs: id });
    file.append(event(1));
    await file.flush();
    expect(problems).toEqual([1]);
    // Simulate the partial line that a full disk accepted.
    mkdirSync(away);
    writeFileSync(join(away, "e"), '0badcafe {"half');
    file.append(event(2));
    await file.flush();
    expect(file.read().events.map(({ id }) => id)).toEqual([2]);
  });

  it("are readable only by their owner, and include entries appended during a write", async () => {
    const events = file();
    events.append(event(1));
    await Promise.resolve();
    events.append(event(2));
    await events.flush();
    events.append(event(3));
    await events.flush();
    expect(statSync(path).mode & 0o777).toBe(0o600);
    expect(events.read().events.map(({ id }) => id)).toEqual([1, 2, 3]);
  });
});
