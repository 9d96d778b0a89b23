import { describe, expect, it } from "vitest";
import { withDigest } from "../src/firmware-digest.ts";
import { RecordStore, type StoreEntry } from "../src/record-store.ts";
import { isComplete, type RecordedFirmware, type StoredRecord } from "../src/state-record.ts";
import { call, type Outcome, run } from "../src/task.ts";
import { disk, record, tpm } from "./start/fixtures.ts";

/** Each change to the disk stays pending until the test finishes it. */
function slowStore(stored: readonly StoreEntry[] = []) {
  const changes: (StoreEntry | readonly string[])[] = [];
  const pending: ((outcome: Outcome<void>) => void)[] = [];
  const change = (what: StoreEntry | readonly string[]) =>
    call<void>((done) => {
      changes.push(what);
      pending.push(done);
    });
  const store = new RecordStore({ write: change, remove: change }, stored);
  const finish = (error?: Error) => pending.shift()?.(error ? { ok: false, error } : { ok: true, value: undefined });
  const begin = (offered: StoredRecord) => {
    const results: unknown[] = [];
    run(store.offer(offered), (outcome) => results.push(outcome.ok ? outcome.value : outcome.error));
    return results;
  };
  const offer = (offered: StoredRecord) => {
    const results = begin(offered);
    finish();
    return results[0];
  };
  return { store, changes, finish, begin, offer };
}

const keys = (content: string, change: Partial<RecordedFirmware> = {}) =>
  withDigest(tpm({ files: { permall: content }, ...change }), (text) => text);
const atWitness = ({ files: _, ...rest }: RecordedFirmware) => rest;

it("takes only newer versions", () => {
  const { offer, store, changes } = slowStore();
  const versions = [{ serial: 2 }, { serial: 1 }, { serial: 2 }, { epoch: 2 }];
  expect(versions.map((version) => offer(record(version)))).toEqual([true, false, false, true]);
  expect([store.get("db1"), store.guests]).toEqual([record({ epoch: 2 }), ["db1"]]);
  expect(changes).toEqual([record({ serial: 2 }), record({ epoch: 2 })]);
});

it("uses a record immediately, writes one at a time, and skips those that were replaced meanwhile", () => {
  const { begin, finish, store, changes } = slowStore();
  const results = [1, 2, 3].map((serial) => begin(record({ serial })));
  let isSettled = false;
  run(store.settled(), () => {
    isSettled = true;
  });
  expect([store.get("db1")?.serial, changes.length, results.flat()]).toEqual([3, 1, []]);
  finish();
  expect([results.flat(), isSettled]).toEqual([[true], false]);
  finish();
  expect([results.flat(), isSettled]).toEqual([[true, true, true], true]);
  expect(changes).toEqual([record(), record({ serial: 3 })]);
});

it("keeps a record that it cannot write", () => {
  const { begin, finish, store } = slowStore();
  const [results, error] = [begin(record()), new Error("no space")];
  finish(error);
  expect([results, store.get("db1")]).toEqual([[error], record()]);
});

it("knows which disks other guests have now", () => {
  const { store, offer } = slowStore([record({ disks: [disk("/a")] }), record({ guest: "db2", disks: [disk("/b")] })]);
  const ofOthers = () => ["/a", "/b"].filter((path) => store.isDiskOfAnother(path, "db1"));
  expect(ofOthers()).toEqual(["/b"]);
  offer(record({ guest: "db2", serial: 2, disks: [disk("/a")] }));
  expect(ofOthers()).toEqual(["/a"]);
});

it("writes its own record before those of other hosts that are waiting", () => {
  const { begin, finish, changes } = slowStore();
  for (const guest of ["a", "b", "c", "own"]) begin(record({ guest, applied: guest === "own" }));
  for (const _ of [1, 2, 3]) finish();
  expect(changes).toMatchObject(["a", "own", "b", "c"].map((guest) => ({ guest })));
});

it("has digests that depend on the versions that it holds, and not on earlier changes", () => {
  const { store, offer, finish } = slowStore([record(), record({ guest: "db2" })]);
  offer(record({ serial: 2 }));
  run(store.discard([store.get("db2") as StoredRecord]));
  finish();
  expect(store.digests).toEqual(slowStore([record({ serial: 2 })]).store.digests);
  expect(store.digests).not.toEqual(slowStore([record()]).store.digests);
});

it("marks only the current record as applied", () => {
  const { store, offer } = slowStore();
  const [first, second] = [record(), record({ serial: 2 })];
  for (const each of [first, second]) offer(each);
  store.markApplied(first);
  expect(store.get("db1")).toEqual(second);
  store.markApplied(second);
  expect(store.get("db1")?.applied).toBe(true);
});

describe("a discarded record", () => {
  it("stays visible until it is removed, and takes its earlier firmware state with it", () => {
    const { store, finish, changes } = slowStore([{ ...record({ firmware: [tpm()] }), earlierFirmware: [keys("a")] }]);
    run(store.discard([]));
    run(store.discard([store.get("db1") as StoredRecord]));
    expect([store.guests, changes]).toEqual([["db1"], [["db1"]]]);
    finish();
    expect([store.guests, store.earlierFirmware("db1")]).toEqual([[], []]);
  });

  it.each(["before", "during"])("does not affect a newer record that arrived %s its removal", (when) => {
    const { store, finish, offer, begin, changes } = slowStore([record()]);
    const old = store.get("db1") as StoredRecord;
    if (when === "before") offer(record({ serial: 2 }));
    run(store.discard([old]));
    if (when === "during") begin(record({ serial: 2 }));
    finish();
    expect([store.get("db1")?.serial, changes.at(-1)]).toEqual([2, when === "before" ? [] : record({ serial: 2 })]);
  });
});

describe("a witness's copy", () => {
  it("is completed with the previous firmware state if that has not changed", () => {
    const { offer, store } = slowStore([record({ firmware: [keys("a")] })]);
    offer(record({ serial: 2, firmware: [atWitness(keys("a", { ids: ["other host"] }))] }));
    expect(store.get("db1")).toEqual(record({ serial: 2, firmware: [keys("a", { ids: ["other host"] })] }));
    expect(store.earlierFirmware("db1")).toEqual([]);
  });

  it("does not displace firmware state that has changed since, until the new state arrives", () => {
    const { offer, store, changes } = slowStore([record({ firmware: [keys("a")] })]);
    for (const serial of [2, 3]) offer(record({ serial, firmware: [atWitness(keys(`${serial}`))] }));
    expect(isComplete(store.get("db1") as StoredRecord)).toBe(false);
    expect(changes.at(-1)).toMatchObject({ serial: 3, earlierFirmware: [keys("a")] });
    expect(offer(record({ serial: 3, firmware: [atWitness(keys("3"))] }))).toBe(false);
    expect(offer(record({ serial: 3, firmware: [keys("3")] }))).toBe(true);
    expect([changes.at(-1), store.earlierFirmware("db1")]).toEqual([record({ serial: 3, firmware: [keys("3")] }), []]);
  });

  it("is completed by an older record with the same content, and otherwise keeps that as a last resort", () => {
    const { offer, store } = slowStore([record({ serial: 5, firmware: [atWitness(keys("c"))] })]);
    expect([2, 1].map((serial) => offer(record({ serial, firmware: [keys(`${serial}`)] })))).toEqual([true, false]);
    expect(store.earlierFirmware("db1")).toEqual([keys("2")]);
    expect(offer(record({ serial: 4, firmware: [keys("c")] }))).toBe(true);
    expect(store.get("db1")).toEqual(record({ serial: 5, firmware: [keys("c")] }));
  });

  it("of a release without digests is completed only by the same version", () => {
    const whole = (serial: number) => record({ serial, firmware: [tpm({ files: { permall: `${serial}` } })] });
    const { offer, store } = slowStore([whole(1)]);
    offer(record({ serial: 2, firmware: [tpm()] }));
    expect(store.get("db1")?.firmware).toEqual([tpm()]);
    offer(whole(2));
    expect(store.get("db1")).toEqual(whole(2));
  });

  it.each([
    ["another guest of that name", { uuid: "other", firmware: [atWitness(keys("a"))] }],
    ["another path", { firmware: [atWitness(keys("a", { path: "/other" }))] }],
    ["state that is now on shared storage", { firmware: [atWitness(keys("a", { shared: true }))] }],
  ])("gets no files for %s", (_, change) => {
    for (const before of [{ firmware: [keys("a")] }, { firmware: [tpm()], earlierFirmware: [keys("a")] }]) {
      const { offer, store } = slowStore([{ ...record(), ...before }]);
      offer(record({ serial: 2, ...change }));
      expect([store.get("db1")?.firmware, store.earlierFirmware("db1")]).toEqual([change.firmware, []]);
    }
  });
});

it("repeats the failed writes in turn, and stops at the first that fails again", () => {
  const { begin, finish, store, changes } = slowStore();
  const full = new Error("no space");
  const [first, second] = [record(), record({ guest: "db2" })];
  for (const each of [first, second]) {
    begin(each);
    finish(full);
  }
  for (const errors of [[full], [undefined, undefined], []]) {
    run(store.retryFailed());
    for (const error of errors) finish(error);
  }
  expect(changes).toEqual([first, second, first, first, second]);
});

it("knows which guests use a disk, also after one of them has left it", () => {
  const { store, offer, finish } = slowStore(["a", "b"].map((guest) => record({ guest, disks: [disk("/both")] })));
  const isUsedByOthers = () => ["a", "b"].map((guest) => store.isDiskOfAnother("/both", guest));
  expect(isUsedByOthers()).toEqual([true, true]);
  offer(record({ guest: "a", serial: 2 }));
  expect(isUsedByOthers()).toEqual([true, false]);
  run(store.discard([store.get("b") as StoredRecord]));
  finish();
  expect([isUsedByOthers(), store.digests]).toEqual([
    [false, false],
    slowStore([record({ guest: "a", serial: 2 })]).store.digests,
  ]);
});

it("writes a start's record first and alone, and those of other hosts 32 at a time", () => {
  const { begin, finish, changes } = slowStore();
  for (let index = 0; index < 41; index += 1) begin(record({ guest: `g${index}` }));
  begin(record({ guest: "own", applied: true }));
  const batches = [];
  while (changes.length > 0) {
    const batch = changes.splice(0);
    batches.push(batch);
    for (const _ of batch) finish();
  }
  expect(batches.map(({ length }) => length)).toEqual([1, 1, 32, 8]);
  expect(batches[1]).toMatchObject([{ guest: "own" }]);
});

it("reports a failed write of a batch only to the record that it concerns", () => {
  const { begin, finish } = slowStore();
  const [results, error] = [["a", "b", "c"].map((guest) => begin(record({ guest }))), new Error("no space")];
  for (const outcome of [undefined, undefined, error, error]) finish(outcome);
  expect(results).toEqual([[true], [true], [error]]);
});

describe("the record of a guest whose name goes to another", () => {
  const guest = (id: string, epoch: number, change: Partial<StoredRecord> = {}) =>
    record({ epoch, disks: [disk(`/${id}`)], extension: { id }, ...change });

  it("is set aside, and written once, with the record that replaces it", () => {
    const { store, offer, changes } = slowStore([guest("a", 1)]);
    offer(guest("b", 2));
    offer(guest("b", 3));
    expect(store.displaced).toEqual([guest("a", 1)]);
    expect(changes).toEqual([{ ...guest("b", 2), displaced: [guest("a", 1)] }, guest("b", 3)]);
  });

  it("is written again after a failure", () => {
    const { begin, finish, offer, changes } = slowStore([guest("a", 1)]);
    begin(guest("b", 2));
    finish(new Error("no space"));
    offer(guest("b", 3));
    expect(changes.at(-1)).toEqual({ ...guest("b", 3), displaced: [guest("a", 1)] });
  });

  it("is set aside if it arrives late, and replaced only by a later one", () => {
    const { store, offer } = slowStore([guest("b", 5)]);
    expect([2, 1, 2, 3].map((epoch) => offer(guest("a", epoch)))).toEqual([true, false, false, true]);
    expect([store.get("db1"), store.displaced]).toEqual([guest("b", 5), [guest("a", 3)]]);
  });

  it("is dropped if it has no disks", () => {
    const { store, offer } = slowStore([guest("a", 1, { disks: [] })]);
    offer(guest("b", 2));
    expect(store.displaced).toEqual([]);
  });

  it("gives the other none of its firmware state", () => {
    const { store, offer } = slowStore([guest("a", 1, { firmware: [keys("same")] })]);
    offer(guest("b", 2, { firmware: [atWitness(keys("same"))] }));
    expect([isComplete(store.get("db1") as StoredRecord), store.earlierFirmware("db1")]).toEqual([false, []]);
  });
});

it("finds records by their UUIDs, former names and firmware paths for as long as they have them", () => {
  const displaced = [{ uuid: "earlier", disks: [] }] as never;
  const first = record({ uuid: "own", firmware: [tpm()], extension: { formerNames: ["old"], displaced } });
  const { store, offer } = slowStore([first]);
  const found = () => [
    store.withUuid("own"),
    store.withUuid("earlier"),
    store.formerlyNamed("old"),
    store.withFirmwareAt("/tpm"),
  ];
  expect(found()).toEqual(Array(4).fill([first]));
  offer(record({ serial: 2 }));
  expect(found().flat()).toEqual([]);
});
