import { existsSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { FenceDriver } from "@berth/drivers/fence-driver";
import { openLibvirtHypervisor } from "@berth/drivers/libvirt/libvirt-hypervisor";
import { openContainerFenceDriver } from "@berth/drivers/lxc/container-fence-driver";
import { ContainerHypervisor } from "@berth/drivers/lxc/container-hypervisor";
import { AgentError } from "@berth/runtime/agent-error";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { stepOf } from "../../../../test/support/drivers/contract-host.ts";
import { type PrivateLibvirtd, startContainerLibvirtd } from "../../../../test/support/libvirtd.ts";
import { containerPaths, containerXml } from "./container-host.ts";

let libvirtd: PrivateLibvirtd;
let driver: FenceDriver;
const named = (guest: string) => ({ guest, uuid: "" });

beforeAll(async () => {
  libvirtd = await startContainerLibvirtd();
  driver = openContainerFenceDriver(containerPaths(libvirtd));
});
afterAll(() => libvirtd?.stop());

const open = async () =>
  new ContainerHypervisor({
    libvirt: await openLibvirtHypervisor(libvirtd.uri("lxc:///system")),
    ...containerPaths(libvirtd),
  });

async function started(domain: string, xml = containerXml(domain)): Promise<ContainerHypervisor> {
  const hypervisor = await open();
  await hypervisor.perform(stepOf({ kind: "define-domain", domain, xml }));
  await hypervisor.perform(stepOf({ kind: "start-domain", domain, paused: false, discardSave: false }));
  return hypervisor;
}

async function stateOf(hypervisor: ContainerHypervisor, name: string): Promise<string | undefined> {
  return (await hypervisor.observe()).domains.find((domain) => domain.name === name)?.state;
}

async function polledState(guest: string): Promise<string | undefined> {
  // The driver caches its scan for one turn of the event loop.
  await nextTurn();
  return (await driver.poll([named(guest)]))[0]?.state;
}

it("reports a container as off if libvirt missed its exit, and corrects libvirt before the next start", async () => {
  await (await started("brief")).close();
  const libvirt = await openLibvirtHypervisor(libvirtd.uri("lxc:///system"));
  const hypervisor = new ContainerHypervisor({ libvirt, ...containerPaths(libvirtd) });
  // libvirt rarely misses an exit and cannot be forced to, so its result is mocked.
  const before = await libvirt.observe();
  vi.spyOn(libvirt, "observe").mockResolvedValue(before);
  const performed = vi.spyOn(libvirt, "perform");
  expect(await stateOf(hypervisor, "brief")).toBe("running");
  driver.kill(named("brief"), undefined);
  await expect.poll(() => stateOf(hypervisor, "brief")).toBe("shutoff");
  const blind = new ContainerHypervisor({ libvirt, cgroupRoot: libvirtd.outsidePath("/no/groups") });
  expect(await stateOf(blind, "brief"), "libvirt is trusted if no cgroup was ever seen").toBe("running");
  await hypervisor.perform(stepOf({ kind: "start-domain", domain: "brief", paused: false, discardSave: false }));
  expect(performed.mock.calls[0]?.[0].kind).toBe("destroy-domain");
  expect(await polledState("brief")).toBe("running");
  await hypervisor.close();
});

it("retries a shutdown request that a starting container cannot take yet, before using force", async () => {
  await (await started("young")).close();
  const libvirt = await openLibvirtHypervisor(libvirtd.uri("lxc:///system"));
  const hypervisor = new ContainerHypervisor({ libvirt, ...containerPaths(libvirtd) });
  const performed = vi.spyOn(libvirt, "perform").mockRejectedValueOnce(new AgentError("ABORTED", "not yet"));
  await hypervisor.perform(stepOf({ kind: "shutdown-domain", domain: "young", timeoutMs: 5_000 }));
  expect(performed.mock.calls[1]?.[0].kind).toBe("shutdown-domain");
  expect(await polledState("young")).toBe("off");
  await hypervisor.close();
});

describe("the fencing driver for containers", () => {
  it("pauses a container without libvirtd, and the agent then sees and resumes it", async () => {
    await (await started("web1")).close();
    await libvirtd.stopDaemon("SIGKILL");
    expect(driver.has?.(named("web1"))).toBe(true);
    expect(driver.has?.(named("web"))).toBe(false);
    expect(await polledState("web1")).toBe("running");
    expect(await driver.suspend(named("web1"))).toBe("done");
    expect(await polledState("web1")).toBe("paused");
    await libvirtd.startDaemon();
    const hypervisor = await open();
    expect(await stateOf(hypervisor, "web1")).toBe("paused");
    await hypervisor.perform(stepOf({ kind: "resume-domain", domain: "web1" }));
    expect(await stateOf(hypervisor, "web1")).toBe("running");
    expect(await polledState("web1")).toBe("running");
    await hypervisor.close();
  });

  it("kills a paused container, whose frozen processes would otherwise never exit", async () => {
    const hypervisor = await started("web2");
    await driver.suspend(named("web2"));
    expect(driver.kill(named("web2"), undefined)).toBe("done");
    await expect.poll(() => polledState("web2")).toBe("off");
    await expect.poll(() => stateOf(hypervisor, "web2")).toBe("shutoff");
    await hypervisor.close();
  });

  it("finds a container that libvirt reports as off because its helper died, as does the agent", async () => {
    await (await started("web3")).close();
    await libvirtd.stopDaemon("SIGKILL");
    await libvirtd.run("sh", "-c", "kill -9 $(cat /run/libvirt/lxc/web3.pid)");
    await libvirtd.startDaemon();
    expect(await libvirtd.virsh("domstate", "web3")).toBe("shut off");
    const hypervisor = await open();
    expect(await stateOf(hypervisor, "web3")).toBe("running");
    expect(await polledState("web3")).toBe("running");
    await hypervisor.perform(stepOf({ kind: "destroy-domain", domain: "web3" }));
    await expect.poll(() => polledState("web3")).toBe("off");
    expect(await stateOf(hypervisor, "web3")).toBe("shutoff");
    await hypervisor.close();
  });
});

describe("identifies a container by attributes that it cannot change", () => {
  const ready = (name: string) => `/run/${name}.ready`;
  /** Builds a container whose init runs `script`, with $G set to its own freezer cgroup. */
  const xmlWith = (name: string, script: string) =>
    containerXml(name, { deaf: true }).replace(
      "<initarg>while",
      () => `<initarg>G=/sys/fs/cgroup/freezer; ${script}; while`,
    );
  const disguise = (name: string) =>
    `exec env -i LIBVIRT_LXC_NAME=bystander LIBVIRT_LXC_UUID=1 bash -c 'hostname bystander; touch ${ready(name)}; ` +
    `exec -a /usr/lib/libvirt/libvirt_lxc sh -c "sleep 1000; :" sh --name bystander'`;
  const subgroups = (name: string) =>
    "set -e; mkdir -p $G/machine/lxc-1-bystander.libvirt-lxc $G/cold; echo 1 > $G/machine/lxc-1-bystander.libvirt-lxc/cgroup.procs; " +
    `sleep 1000 &amp; echo $! > $G/cold/cgroup.procs; echo FROZEN > $G/cold/freezer.state; touch ${ready(name)}`;

  beforeAll(async () => (await started("bystander")).close());

  it.each([
    ["disguised", "changes its environment, command line and hostname", disguise],
    ["nested", "moves into child cgroups and freezes one", subgroups],
    [
      "by_stander",
      "has a name that libvirt normalizes to another container's",
      (name: string) => `touch ${ready(name)}`,
    ],
    [`-ü.-${"long".repeat(14)}end`, "has a name that libvirt shortens", (name: string) => `touch ${ready(name)}`],
  ])("%s, which %s", async (name, _what, script) => {
    const hypervisor = await started(name, xmlWith(name, script(name)));
    await expect.poll(() => existsSync(libvirtd.outsidePath(ready(name))), { timeout: 20_000 }).toBe(true);
    const uuid = (await hypervisor.observe()).domains.find((domain) => domain.name === name)?.uuid ?? "";
    await nextTurn();
    expect(driver.has?.({ guest: name, uuid })).toBe(true);
    expect(driver.has?.({ guest: name, uuid: "6ba7b810-9dad-41d1-80b4-00c04fd430c8" })).toBe(false);
    expect(await driver.suspend({ guest: name, uuid })).toBe("done");
    expect([await polledState(name), await stateOf(hypervisor, name)]).toEqual(["paused", "paused"]);
    expect(driver.kill({ guest: name, uuid }, undefined)).toBe("done");
    await expect.poll(() => polledState(name), { timeout: 20_000 }).toBe("off");
    expect([await polledState("bystander"), await stateOf(hypervisor, "bystander")]).toEqual(["running", "running"]);
    await hypervisor.close();
  });

  it("reports both guests as unknown if a container that libvirt lost matches either, and still fences it", async () => {
    const before = await started("db_1");
    await before.perform(stepOf({ kind: "define-domain", domain: "db1", xml: containerXml("db1") }));
    expect(await stateOf(before, "db1")).toBe("shutoff");
    await before.close();
    await libvirtd.stopDaemon("SIGKILL");
    await libvirtd.run("sh", "-c", "kill -9 $(cat /run/libvirt/lxc/db_1.pid); rm /run/libvirt/lxc/db_1.pid");
    await libvirtd.startDaemon();
    const hypervisor = await open();
    expect([await stateOf(hypervisor, "db_1"), await stateOf(hypervisor, "db1")]).toEqual(["unknown", "unknown"]);
    const start = stepOf({ kind: "start-domain", domain: "db_1", paused: false, discardSave: false });
    for (const step of [start, stepOf({ kind: "destroy-domain", domain: "db1" })])
      await expect(hypervisor.perform(step)).rejects.toThrow(/is unknown: libvirt has lost track/);
    expect(await polledState("db_1")).toBe("running");
    expect(driver.kill(named("db_1"), undefined)).toBe("done");
    await expect.poll(() => stateOf(hypervisor, "db_1")).toBe("shutoff");
    await hypervisor.close();
  });
});
