/** Containers on a host with cgroup v2, where libvirt's driver can pause none: real processes in groups as systemd names them. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it } from "vitest";
import { cgroupHierarchy } from "../../../test/support/cgroups.ts";
import { containerOf, freeze, thaw } from "../src/lxc/container-freezer.ts";
import { findContainers, freezerState, killContainer } from "../src/lxc/container-groups.ts";

const uuid = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";

/** A process as libvirt starts the first one of a container, in the group that is the container's. */
function firstProcess(group: string, name: string): ChildProcess {
  mkdirSync(group);
  const child = spawn("sleep", ["1000"], { env: { LIBVIRT_LXC_NAME: name, LIBVIRT_LXC_UUID: uuid } });
  writeFileSync(join(group, "cgroup.procs"), String(child.pid));
  return child;
}

it("finds, stops, lets go and ends a container by its group, and leaves other groups alone", async ({ skip }) => {
  using hierarchy = cgroupHierarchy("unified");
  if (hierarchy === undefined) return skip("this kernel mounts no cgroup v2");
  const root = mkdtempSync(join(hierarchy.root, "berth-containers-"));
  const slice = join(root, "machine.slice");
  mkdirSync(slice);
  const scope = join(slice, "machine-lxc\\x2d77\\x2dweb1.scope");
  const other = join(slice, "machine-qemu\\x2d1\\x2dweb1.scope");
  const [guest, bystander] = [firstProcess(scope, "web1"), firstProcess(other, "web1")];
  try {
    await expect.poll(() => findContainers(root)).toEqual([{ folder: scope, name: "web1", uuid, pid: guest.pid }]);
    const group = containerOf({ name: "web1", uuid }, findContainers(root)) ?? expect.fail("not found");
    expect(containerOf({ name: "web1", uuid: uuid.replace("6", "7") }, [group])).toBeUndefined();
    expect(freezerState(group)).toBe("thawed");
    await freeze(group);
    expect(freezerState(group)).toBe("frozen");
    thaw(group);
    await expect.poll(() => freezerState(group)).toBe("thawed");
    await freeze(group);
    const ended = once(guest, "exit");
    expect(killContainer(group)).toBe(true);
    expect(await ended).toEqual([null, "SIGKILL"]);
    expect(findContainers(root)).toEqual([]);
    expect(bystander.exitCode ?? bystander.signalCode).toBeNull();
  } finally {
    guest.kill("SIGKILL");
    const ended = once(bystander, "exit");
    bystander.kill("SIGKILL");
    await ended;
    for (const folder of [scope, other, slice, dirname(slice)]) await expect.poll(() => removed(folder)).toBe(true);
  }
});

/** The kernel gives a group up a moment after its last process has ended. */
function removed(folder: string): boolean {
  try {
    rmdirSync(folder);
    return true;
  } catch {
    return false;
  }
}
