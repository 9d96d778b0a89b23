import { describe, expect, it } from "vitest";
import type { FoundDisk } from "../../src/disks.ts";
import { belowOverlay, dataObstacle, staleRecord } from "../../src/start/data-check.ts";
import { disk, record, tpm } from "./fixtures.ts";

const present = (id: string, shared = false): FoundDisk => ({
  status: { is: "present" },
  shared,
  ids: [id],
});
const missing: FoundDisk = { status: { is: "missing" }, shared: false, ids: [] };

describe("a start", () => {
  const written = disk("/vm/db");
  const check = (here: FoundDisk, starting = [written], recorded = written) =>
    dataObstacle({ record: record({ disks: [recorded] }), starting, disks: [here], firmware: [] });

  it("is allowed on the disk that the guest last wrote, even if the agent is denied access to it", () => {
    expect(check(present("a"))).toBeUndefined();
    expect(check({ status: { is: "denied" }, shared: true, ids: ["a"] })).toBeUndefined();
  });

  it("is refused on a different or missing file, naming the host that has the data", () => {
    expect(check(present("b"))).toBe("/vm/db is not the disk that it last wrote; the data is on h1");
    expect(check(missing)).toBe("its disk /vm/db is missing; the data is on h1");
    expect(check(missing, [written], disk("/vm/db", { shared: true }))).toMatch(/on storage that h1 has$/);
    const why = "volume group vm has no volume db";
    expect(check({ ...missing, status: { is: "missing", why } })).toContain(`is missing (${why})`);
  });

  it("is refused on another host even if the owner could not inspect its local disk", () => {
    expect(check(present("b"), [written], disk("/vm/db", { ids: [] }))).toBe("its disk /vm/db is on h1");
    expect(check(present("b", true), [written], disk("/vm/db", { ids: [], shared: true }))).toBeUndefined();
  });

  it("is refused on a local file if all that the owner knew of its disk is that it is shared", () => {
    const written = disk("/vm/db", { ids: [], shared: true });
    expect(check(present("b"), [written], written)).toBe("its disk /vm/db is on storage that h1 has");
    expect(check(missing, [written], written)).toBeUndefined();
  });

  it("is refused while the storage does not respond", () => {
    expect(check({ status: { is: "unknown", why: "/vm does not respond" }, shared: true, ids: ["a"] })).toMatch(
      /cannot be checked/,
    );
  });

  it("checks a disk under a newer overlay, but not one that the operator has detached", () => {
    expect(check(present("b"), [disk("/vm/top", { backing: ["/vm/db"] })])).toBeDefined();
    expect(check(missing, [])).toBeUndefined();
  });

  it("is refused on a backing image of the disk that the guest last wrote", () => {
    const snapshotted = record({ disks: [disk("/vm/top", { backing: ["/vm/middle", "/vm/db"] })] });
    expect(belowOverlay(snapshotted, [written])).toMatch(/last wrote to \/vm\/top on h1.* backing image \/vm\/db$/);
    expect(belowOverlay(snapshotted, snapshotted.disks)).toBeUndefined();
  });

  it("needs the original firmware state or a copy, and never uses a blank one", () => {
    const of = (firmware: ReturnType<typeof tpm>, here: FoundDisk) =>
      dataObstacle({ record: record({ firmware: [firmware] }), starting: [], disks: [], firmware: [here] });
    expect(of(tpm({ files: {} }), missing)).toBeUndefined();
    expect(of(tpm(), present("t"))).toBeUndefined();
    expect(of(tpm(), present("older"))).toBe("its TPM state (/tpm) can be found only on h1");
    expect(of(tpm({ shared: true }), missing)).toMatch(/storage that h1 has mounted/);
  });

  it("needs the record version that the voters name, or a newer one", () => {
    const required = { epoch: 3, serial: 7, host: "h1" };
    const held = [
      undefined,
      { ...required, serial: 6 },
      { ...required, epoch: 2, serial: 9 },
      required,
      { ...required, serial: 8 },
    ];
    expect(held.map((version) => staleRecord(version, required) !== undefined)).toEqual([
      true,
      true,
      true,
      false,
      false,
    ]);
  });
});
