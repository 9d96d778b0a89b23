/** On cgroup v2 libvirt's lxc driver cannot pause containers. These tests use cgroups named as systemd names them. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it } from "vitest";
import { cgroupHierarchy } from "../../../../test/support/cgroups.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { CombinedFenceDriver } from "../../src/combined-fence-driver.ts";
import { openContainerFenceDriver } from "../../src/lxc/container-fence-driver.ts";
import { freeze, thaw } from "../../src/lxc/container-freezer.ts";
import { findContainers, freezerState, groupsOf, killContainer } from "../../src/lxc/container-groups.ts";

const uuid = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";

function runDirectoryWith(helper: number): string {
  const directory = testDirectory();
  writeFileSync(join(directory, "web1.pid"), String(helper));
  writeFileSync(join(directory, "web1.xml"), `<domstatus><domain><uuid>${uuid}</uuid></domain></domstatus>`);
  return directory;
}

function firstProcess(group: string): ChildProcess {
  mkdirSync(group);
  const child = spawn("sleep", ["1000"]);
  writeFileSync(join(group, "cgroup.procs"), String(child.pid));
  return child;
}

it("finds, freezes, thaws and kills a container by its cgroup, and leaves other cgroups alone", async ({ skip }) => {
  using hierarchy = cgroupHierarchy("unified");
  if (hierarchy === undefined) return skip("this kernel mounts no cgroup v2");
  const root = mkdtempSync(join(hierarchy.root, "berth-containers-"));
  const slice = join(root, "machine.slice");
  mkdirSync(slice);
  const scope = join(slice, "machine-lxc\\x2d77\\x2dweb1.scope");
  const threads = join(scope, "threads");
  const other = join(slice, "machine-qemu\\x2d1\\x2dweb1.scope");
  const [guest, bystander] = [firstProcess(scope), firstProcess(other)];
  try {
    const paths = { cgroupRoot: root, runDirectory: runDirectoryWith(77) };
    // The kernel refuses to list the processes of a threaded group.
    mkdirSync(threads);
    writeFileSync(join(threads, "cgroup.type"), "threaded");
    writeFileSync(join(threads, "cgroup.threads"), String(guest.pid));
    const { groups } = findContainers(paths);
    expect(groups).toMatchObject([{ directory: scope, owner: { name: "web1", uuid }, pid: guest.pid }]);
    const group = groupsOf({ name: "web1", uuid }, groups)[0] ?? expect.fail("not found");
    expect(groupsOf({ name: "web1", uuid: uuid.replace("6", "7") }, groups)).toEqual([]);
    expect(freezerState(group)).toBe("thawed");
    await freeze(group);
    expect(freezerState(group)).toBe("frozen");
    thaw(group);
    await expect.poll(() => freezerState(group)).toBe("thawed");
    await freeze(group);
    const ended = once(guest, "exit");
    expect(killContainer(group)).toBe(true);
    expect(await ended).toEqual([null, "SIGKILL"]);
    expect(findContainers(paths).groups).toEqual([]);
    expect(bystander.exitCode ?? bystander.signalCode).toBeNull();
  } finally {
    guest.kill("SIGKILL");
    const ended = once(bystander, "exit");
    bystander.kill("SIGKILL");
    await ended;
    for (const directory of [threads, scope, other, slice, dirname(slice)])
      await expect.poll(() => removed(directory)).toBe(true);
  }
});

it("reports a container without a cgroup as unknown while its helper lives, and kills it through the helper", async () => {
  const script = "sleep 1000 & echo started; wait";
  const helper = spawn("sh", ["-c", script, "sh", "--name", "web1"], { argv0: "/usr/lib/libvirt/libvirt_lxc" });
  await once(helper.stdout, "data");
  const driver = openContainerFenceDriver({
    cgroupRoot: "/no/groups",
    runDirectory: runDirectoryWith(helper.pid ?? 0),
  });
  const named = { guest: "web1", uuid };
  const before = [driver.has?.(named), await driver.poll([named]), await driver.suspend(named)];
  expect(driver.kill(named, undefined)).toBe("done");
  expect(before).toEqual([true, [{ guest: "web1", state: "unknown" }], "failed"]);
  await expect.poll(() => driver.poll([named])).toEqual([{ guest: "web1", state: "off" }]);
});

it("reports guests as unknown while the cgroups cannot be read", async () => {
  const notADirectory = join(runDirectoryWith(77), "web1.pid");
  const driver = new CombinedFenceDriver({
    first: openContainerFenceDriver({ cgroupRoot: "/no/groups", runDirectory: "/no/files" }),
    others: [openContainerFenceDriver({ cgroupRoot: notADirectory })],
  });
  expect(await driver.poll([{ guest: "web1", uuid }])).toEqual([{ guest: "web1", state: "unknown" }]);
  expect(driver.degraded).toEqual([expect.stringContaining("cannot be listed: ENOTDIR")]);
});

/** Tries to remove a cgroup, which the kernel allows only shortly after its last process has exited. */
function removed(directory: string): boolean {
  try {
    rmdirSync(directory);
    return true;
  } catch {
    return false;
  }
}
