/** A damaged store must either be refused or open with its latest state, never with an older or empty one. */
import { cpSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AgentError } from "@berth/runtime/agent-error";
import { Level } from "level";
import { describe, expect, it } from "vitest";
import { Random } from "../../../../test/support/random.ts";
import { openRecordStore } from "../../src/store/open-record-store.ts";
import { forgotten, identity, newPath, owned, sorted } from "./store-fixture.ts";

/** Copies an open store with 220 commits. As after a crash, the last commits are only in the write-ahead log. */
async function crashedStore(): Promise<{ readonly path: string; readonly expected: string[] }> {
  const original = newPath();
  const first = await openRecordStore(original);
  for (let i = 0; i < 20; i += 1) await first.put([identity, owned(`early${i}`, i)]);
  await first.close();
  const second = await openRecordStore(original);
  for (let i = 0; i < 200; i += 1) await second.put([owned(`late${i % 30}`, i), forgotten(`early${i % 7}`)]);
  const expected = sorted(second.load());
  const path = newPath();
  cpSync(original, path, { recursive: true });
  await second.close();
  return { path, expected };
}

function dataFiles(path: string): string[] {
  return [
    join(path, "store.marker"),
    join(path, "journal.a"),
    join(path, "journal.b"),
    ...readdirSync(join(path, "level")).map((name) => join(path, "level", name)),
  ];
}

function flipByte(file: string, random: Random): boolean {
  const bytes = readFileSync(file);
  if (bytes.length === 0) return false;
  const at = random.below(bytes.length);
  bytes[at] = (bytes[at] ?? 0) ^ (1 << random.below(8));
  writeFileSync(file, bytes);
  return true;
}

/** Opens a store and returns whether it had the latest state or was refused. Any other outcome fails the test. */
async function intactOrRefused(path: string, expected: readonly string[], what: string): Promise<"whole" | "refused"> {
  try {
    const store = await openRecordStore(path, { waitMs: 0 });
    const found = sorted(store.load());
    await store.close();
    expect(found, what).toEqual(expected);
    return "whole";
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    expect(error.code, `${what}: ${error.message}`).toBe("STORE_CORRUPT");
    expect(error.message).toContain(path);
    expect(error.remedy).toContain("move");
    return "refused";
  }
}

/** Edits a closed store's entries directly through LevelDB, so that LevelDB's own files stay valid. */
async function editEntries(path: string, edit: (level: Level<string, string>) => Promise<void>): Promise<void> {
  const level = new Level<string, string>(join(path, "level"), { createIfMissing: false });
  await level.open();
  await edit(level);
  await level.close();
}

describe("a store whose entries were changed", () => {
  async function closedStore(): Promise<{ readonly path: string; readonly firstWeb1: string }> {
    const path = newPath();
    const store = await openRecordStore(path);
    await store.put([owned("web1", 1), owned("web2", 1)]);
    await store.close();
    let firstWeb1 = "";
    await editEntries(path, async (level) => {
      firstWeb1 = (await level.get("r/owned/web1")) ?? "";
    });
    const again = await openRecordStore(path);
    await again.put([owned("web1", 2)]);
    await again.close();
    return { path, firstWeb1 };
  }

  it("is refused with the name of the damaged record", async () => {
    const { path } = await closedStore();
    await editEntries(path, async (level) => {
      const value = (await level.get("r/owned/web2")) ?? "";
      await level.put("r/owned/web2", value.replace('"epoch":1', '"epoch":7'));
    });
    await expect(openRecordStore(path)).rejects.toThrow('the record "r/owned/web2" is damaged');
  });

  it("is refused if a record is missing or was copied from another key", async () => {
    const { path } = await closedStore();
    await editEntries(path, (level) => level.del("r/owned/web2"));
    await expect(openRecordStore(path)).rejects.toThrow("2 records were written, but only 1 remain");
    await editEntries(path, async (level) => level.put("r/owned/web2", (await level.get("r/owned/web1")) ?? ""));
    await expect(openRecordStore(path)).rejects.toThrow('"r/owned/web2" is damaged');
  });

  it("is refused if a valid record was replaced by an older version", async () => {
    const { path, firstWeb1 } = await closedStore();
    await editEntries(path, (level) => level.put("r/owned/web1", firstWeb1));
    await expect(openRecordStore(path)).rejects.toThrow("older than the last one written under its key");
  });
});

describe("a damaged store", () => {
  it("is refused or has the latest state after any single bit flip", async () => {
    const { path, expected } = await crashedStore();
    const seed = 20_261;
    const random = new Random(seed);
    const pristine = (await keysByLevelAlone(path)) ?? 0;
    const outcomes = { whole: 0, refused: 0, olderWithoutTheGuards: 0 };
    for (let round = 0; round < 80; round += 1) {
      const copy = newPath();
      cpSync(path, copy, { recursive: true });
      const files = dataFiles(copy);
      const file = files[random.below(files.length)] ?? "";
      if (!flipByte(file, random)) continue;
      const alone = file.endsWith(".log") ? await keysByLevelAlone(copy) : undefined;
      if (alone !== undefined && alone < pristine) outcomes.olderWithoutTheGuards += 1;
      outcomes[await intactOrRefused(copy, expected, `seed ${seed}, round ${round}, ${file}`)] += 1;
      rmSync(copy, { recursive: true });
    }
    expect(outcomes.refused).toBeGreaterThan(10);
    // LevelDB alone silently opens such a store with data missing, hence the write-ahead log and the checksums.
    expect(outcomes.olderWithoutTheGuards).toBeGreaterThan(0);
  });

  it("is refused or has the latest state after any file is truncated or deleted", async () => {
    const { path, expected } = await crashedStore();
    const random = new Random(4);
    const count = dataFiles(path).length;
    for (let round = 0; round < 4 * count; round += 1) {
      const copy = newPath();
      cpSync(path, copy, { recursive: true });
      const file = dataFiles(copy)[round % count] ?? "";
      const size = readFileSync(file).length;
      if (round < count) rmSync(file);
      else truncateSync(file, random.below(size));
      await intactOrRefused(copy, expected, `round ${round}: ${file}`);
    }
  });
});

/** Counts the entries in a copy, without the store's checks. Undefined if the copy does not open. */
async function keysByLevelAlone(path: string): Promise<number | undefined> {
  const copy = `${path}.alone`;
  cpSync(join(path, "level"), copy, { recursive: true });
  const level = new Level<string, string>(copy, { createIfMissing: false });
  try {
    await level.open();
    return (await level.keys().all()).length;
  } catch {
    return undefined;
  } finally {
    await level.close();
    rmSync(copy, { recursive: true });
  }
}
