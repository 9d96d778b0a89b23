import { expect, test } from "vitest";
import { neededJobs } from "../../src/jobs/engine/created-files.ts";
import type { GuestJob } from "../../src/jobs/engine/job-schema.ts";

const path = "/vm/db-vdb.qcow2";
const job = (id: string, kind: string, createdMs: number, phase = "done") =>
  ({ id, phase, createdMs, guests: ["db"], steps: [{ kind, paths: [path] }] }) as unknown as GuestJob;
const disks = [{ source: { place: path }, backing: [] }];

function needed(jobs: GuestJob[], xml: string | undefined, record?: object, generation = 1) {
  const promises = new Map(xml === undefined ? [] : [["db", { resources: { spec: { xml } } }]]);
  const deps = { policy: { promises, inForce: { generation } }, startCheck: { recordOf: () => record } };
  return [...neededJobs(jobs, deps as never)];
}

test("the job that has created a promised file is kept until the guest has run with that file", () => {
  const jobs = [job("creation", "create-disk", 1), job("undone", "create-disk", 2, "undone")];
  expect(needed(jobs, path)).toEqual(["creation"]);
  expect(needed(jobs, path, { disks, extension: { unopened: [path] } })).toEqual(["creation"]);
  expect(needed(jobs, path, { disks })).toEqual([]);
  expect(needed(jobs, "another disk")).toEqual([]);
  expect(needed(jobs, undefined)).toEqual([]);
});

test("no such job is forgotten before a policy is in force", () => {
  expect(needed([job("creation", "create-disk", 1)], undefined, undefined, 0)).toEqual(["creation"]);
});

test("a later attachment of an existing file at that path takes the place of the creation", () => {
  expect(needed([job("attachment", "use-disk", 2), job("creation", "create-disk", 1)], path)).toEqual(["attachment"]);
});
