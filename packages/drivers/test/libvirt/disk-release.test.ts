import { LibvirtError } from "node-libvirt";
import { expect, test } from "vitest";
import {
  type BlockGraph,
  type Execute,
  reacquireDisks,
  releaseDisks,
  releaseMethodOf,
} from "../../src/libvirt/disk-release.ts";

function monitor(responses: Readonly<Record<string, unknown>>): { execute: Execute; sent: string[] } {
  const sent: string[] = [];
  const execute: Execute = async (command, args) => {
    sent.push(args === undefined ? command : `${command} ${JSON.stringify(args)}`);
    const response = responses[command];
    return Array.isArray(response) && command === "query-block-jobs" ? response.shift() : response;
  };
  return { execute, sent };
}

const commands = (...names: readonly string[]) => ({ "query-commands": names.map((name) => ({ name })) });
const graph = (...uses: readonly (readonly string[])[]): BlockGraph => ({
  nodes: uses.map((_, id) => ({ id, type: "block-backend" })),
  edges: uses.map((perm, parent) => ({ parent, perm })),
});

test.each([
  ["a QEMU that can set disks inactive", ["blockdev-set-active", "xen-save-devices-state"], "set-active"],
  ["an older QEMU", ["xen-save-devices-state", "x-debug-query-block-graph"], "save-devices"],
  ["a QEMU without the block graph query", ["xen-save-devices-state"], "none"],
  ["a QEMU with neither command", ["stop"], "none"],
])("detects the disk release method of %s from its commands", async (_title, names, method) => {
  expect(await releaseMethodOf(monitor(commands(...names)).execute)).toBe(method);
});

/** A qcow2 disk as QEMU 10.0 lists it, reduced to the relevant fields. */
const nodes = (format: boolean | undefined, file: boolean | undefined) => ({
  "query-named-block-nodes": [
    { "node-name": "libvirt-1-format", drv: "qcow2", active: format },
    { "node-name": "libvirt-1-storage", drv: "file", active: file },
  ],
});

test.each([
  ["the file below an inactive format is still active", nodes(false, true)],
  ["QEMU does not report whether a node is active", nodes(false, undefined)],
])("reports a failed release although the command succeeds, if %s", async (_title, response) => {
  expect(await releaseDisks(monitor({ "query-block-jobs": [[]], ...response }).execute, "set-active")).toBe(false);
});

test("set-active: cancels block jobs and waits for them before it deactivates the disks", async () => {
  const jobs = [[{ device: "copy-1", status: "running" }], [{ device: "copy-1", status: "running" }], []];
  const { execute, sent } = monitor({ "query-block-jobs": jobs, ...nodes(false, false) });
  expect(await releaseDisks(execute, "set-active")).toBe(true);
  expect(sent).toEqual([
    "query-block-jobs",
    'block-job-cancel {"device":"copy-1","force":true}',
    "query-block-jobs",
    "query-block-jobs",
    'blockdev-set-active {"active":false}',
    expect.stringMatching(/^chardev-add .*qemu-vdagent/),
    'query-named-block-nodes {"flat":true}',
  ]);
});

test("does not cancel or wait for a concluded block job", async () => {
  const { execute, sent } = monitor({
    "query-block-jobs": [[{ device: "copy-1", status: "concluded" }]],
    ...nodes(false, false),
  });
  expect(await releaseDisks(execute, "set-active")).toBe(true);
  expect(sent.join()).not.toContain("cancel");
});

test.each([
  [
    "reports failure if the guest still holds its disks afterwards",
    graph(["write", "consistent-read"], ["consistent-read"]),
    true,
    false,
  ],
  ["does not release disks twice, which would abort an older QEMU", graph([], []), false, true],
  ["succeeds without a save if all disks are read-only", graph(["consistent-read"]), false, true],
  ["succeeds without a save if the guest has no disks", graph(), false, true],
  ["reports failure and does not retry after a partial release", graph(["write"], []), false, false],
])("save-devices: %s", async (_title, response, saved, released) => {
  const { execute, sent } = monitor({ "query-block-jobs": [[]], "x-debug-query-block-graph": response });
  expect(await releaseDisks(execute, "save-devices")).toBe(released);
  expect(sent.some((line) => line.startsWith("xen-save-devices-state"))).toBe(saved);
});

test("save-devices: reports success once the block graph shows no writer", async () => {
  const responses = { "query-block-jobs": [[]], "x-debug-query-block-graph": graph(["write"]) };
  const { execute } = monitor(responses);
  const obeying: Execute = (command, args) => {
    if (command === "xen-save-devices-state") responses["x-debug-query-block-graph"] = graph([]);
    return execute(command, args);
  };
  expect(await releaseDisks(obeying, "save-devices")).toBe(true);
});

const refused = (responses: Readonly<Record<string, unknown>>) => {
  const { execute, sent } = monitor(responses);
  const refusing: Execute = async (command, args) => {
    const response = await execute(command, args);
    if (response === "refused") throw new LibvirtError("QEMU_REFUSED", command);
    return response;
  };
  return { execute: refusing, told: sent };
};
const disks = { "query-block": [{ inserted: { "node-name": "disk-1" } }, {}, { inserted: { "node-name": "disk-2" } }] };

test.each([
  ["runs", "running", false, graph(["write"]), true],
  ["is yet to be resumed", "paused", false, graph([]), false],
  ["stays paused", "paused", true, graph(["write"]), true],
  ["stays paused, with a disk that another host has locked", "paused", true, graph(["write"], []), false],
])(
  "save-devices: reports whether disks are reacquired for a guest that %s",
  async (_title, status, staysPaused, held, reacquired) => {
    const responses = { "query-status": { status }, ...disks, "block-export-add": "refused" };
    const { execute, told: sent } = refused({ ...responses, "x-debug-query-block-graph": held });
    expect(await reacquireDisks(execute, "save-devices", staysPaused)).toBe(reacquired);
    expect(sent.filter((line) => line.startsWith("block-export-add"))).toHaveLength(staysPaused ? 2 : 0);
    expect(sent.some((line) => line.startsWith("chardev-remove"))).toBe(reacquired);
  },
);

test("set-active: reactivates the disks of a guest that stays paused", async () => {
  const { execute, told: sent } = refused({ "query-status": { status: "paused" } });
  expect(await reacquireDisks(execute, "set-active", true)).toBe(true);
  expect(sent).toEqual([
    "query-status",
    'blockdev-set-active {"active":true}',
    expect.stringMatching(/^chardev-remove/),
  ]);
});
