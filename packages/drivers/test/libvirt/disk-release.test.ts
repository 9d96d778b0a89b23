import { LibvirtError } from "node-libvirt";
import { expect, test } from "vitest";
import {
  type BlockGraph,
  type Execute,
  releaseDisks,
  releaseWayOf,
  takeDisks,
} from "../../src/libvirt/disk-release.ts";

/** A monitor that answers from a table, and remembers what it was told. */
function monitor(answers: Readonly<Record<string, unknown>>): { execute: Execute; told: string[] } {
  const told: string[] = [];
  const execute: Execute = async (command, args) => {
    told.push(args === undefined ? command : `${command} ${JSON.stringify(args)}`);
    const answer = answers[command];
    return Array.isArray(answer) && command === "query-block-jobs" ? answer.shift() : answer;
  };
  return { execute, told };
}

const commands = (...names: readonly string[]) => ({ "query-commands": names.map((name) => ({ name })) });
const graph = (...uses: readonly (readonly string[])[]): BlockGraph => ({
  nodes: uses.map((_, id) => ({ id, type: "block-backend" })),
  edges: uses.map((perm, parent) => ({ parent, perm })),
});

test.each([
  ["a QEMU that can set disks inactive", ["blockdev-set-active", "xen-save-devices-state"], "set-active"],
  ["an older one", ["xen-save-devices-state", "x-debug-query-block-graph"], "save-devices"],
  ["one that cannot tell whether it was done already", ["xen-save-devices-state"], "none"],
  ["one that can do neither", ["stop"], "none"],
])("the way of %s is found by its commands", async (_title, names, way) => {
  expect(await releaseWayOf(monitor(commands(...names)).execute)).toBe(way);
});

/** As QEMU 10.0 lists a qcow2 disk, reduced to the members that matter. */
const nodes = (format: boolean | undefined, file: boolean | undefined) => ({
  "query-named-block-nodes": [
    { "node-name": "libvirt-1-format", drv: "qcow2", active: format },
    { "node-name": "libvirt-1-storage", drv: "file", active: file },
  ],
});

test.each([
  ["the file below an inactive format is still active", nodes(false, true)],
  ["QEMU does not say whether a node is active", nodes(false, undefined)],
])("disks are not released although the command succeeds, if %s", async (_title, answer) => {
  expect(await releaseDisks(monitor({ "query-block-jobs": [[]], ...answer }).execute, "set-active")).toBe(false);
});

test("a QEMU that can set disks inactive is told so, after block jobs have ended", async () => {
  const jobs = [[{ device: "copy-1", status: "running" }], [{ device: "copy-1", status: "running" }], []];
  const { execute, told } = monitor({ "query-block-jobs": jobs, ...nodes(false, false) });
  expect(await releaseDisks(execute, "set-active")).toBe(true);
  expect(told).toEqual([
    "query-block-jobs",
    'block-job-cancel {"device":"copy-1","force":true}',
    "query-block-jobs",
    "query-block-jobs",
    'blockdev-set-active {"active":false}',
    expect.stringMatching(/^chardev-add .*qemu-vdagent/),
    'query-named-block-nodes {"flat":true}',
  ]);
});

test("a job that has ended and waits to be taken note of is not waited for", async () => {
  const { execute, told } = monitor({
    "query-block-jobs": [[{ device: "copy-1", status: "concluded" }]],
    ...nodes(false, false),
  });
  expect(await releaseDisks(execute, "set-active")).toBe(true);
  expect(told.join()).not.toContain("cancel");
});

test.each([
  ["that still hold their disks afterwards", graph(["write", "consistent-read"], ["consistent-read"]), true, false],
  ["that have given them up: doing it twice would end an older QEMU", graph([], []), false, true],
  ["that only read", graph(["consistent-read"]), false, true],
  ["without disks", graph(), false, true],
  ["that gave up some and failed at others", graph(["write"], []), false, false],
])("by the older way, guests %s", async (_title, answer, asked, released) => {
  const { execute, told } = monitor({ "query-block-jobs": [[]], "x-debug-query-block-graph": answer });
  expect(await releaseDisks(execute, "save-devices")).toBe(released);
  expect(told.some((line) => line.startsWith("xen-save-devices-state"))).toBe(asked);
});

test("by the older way, disks are released once the graph shows no writer", async () => {
  const answers = { "query-block-jobs": [[]], "x-debug-query-block-graph": graph(["write"]) };
  const { execute } = monitor(answers);
  const obeying: Execute = (command, args) => {
    if (command === "xen-save-devices-state") answers["x-debug-query-block-graph"] = graph([]);
    return execute(command, args);
  };
  expect(await releaseDisks(obeying, "save-devices")).toBe(true);
});

const refused = (answers: Readonly<Record<string, unknown>>) => {
  const { execute, told } = monitor(answers);
  const refusing: Execute = async (command, args) => {
    const answer = await execute(command, args);
    if (answer === "refused") throw new LibvirtError("QEMU_REFUSED", command);
    return answer;
  };
  return { execute: refusing, told };
};
const disks = { "query-block": [{ inserted: { "node-name": "disk-1" } }, {}, { inserted: { "node-name": "disk-2" } }] };

test.each([
  ["runs", "running", false, graph(["write"]), true],
  ["is still to be resumed", "paused", false, graph([]), false],
  ["stays paused", "paused", true, graph(["write"]), true],
  ["stays paused, with a disk that another host has locked", "paused", true, graph(["write"], []), false],
])("under a lease again, an older QEMU's guest that %s", async (_title, status, staysPaused, held, taken) => {
  const answers = { "query-status": { status }, ...disks, "block-export-add": "refused" };
  const { execute, told } = refused({ ...answers, "x-debug-query-block-graph": held });
  expect(await takeDisks(execute, "save-devices", staysPaused)).toBe(taken);
  expect(told.filter((line) => line.startsWith("block-export-add"))).toHaveLength(staysPaused ? 2 : 0);
  expect(told.some((line) => line.startsWith("chardev-remove"))).toBe(taken);
});

test("under a lease again, a newer QEMU is told that the disks of a guest that stays paused are its own", async () => {
  const { execute, told } = refused({ "query-status": { status: "paused" } });
  expect(await takeDisks(execute, "set-active", true)).toBe(true);
  expect(told).toEqual([
    "query-status",
    'blockdev-set-active {"active":true}',
    expect.stringMatching(/^chardev-remove/),
  ]);
});
