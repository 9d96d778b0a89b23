/** What the dead-man does to containers while libvirtd is gone, and what the hypervisor then says of them. */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { FenceDriver } from "@berth/drivers/fence-driver";
import { openLibvirtHypervisor } from "@berth/drivers/libvirt/libvirt-hypervisor";
import { openContainerFenceDriver } from "@berth/drivers/lxc/container-fence-driver";
import { ContainerHypervisor } from "@berth/drivers/lxc/container-hypervisor";
import { AgentError } from "@berth/runtime/agent-error";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { stepOf } from "../../../../test/support/drivers/contract-host.ts";
import { type PrivateLibvirtd, startContainerLibvirtd } from "../../../../test/support/libvirtd.ts";
import { containerXml } from "../container-host.ts";

let libvirtd: PrivateLibvirtd;
let driver: FenceDriver;
const named = (guest: string) => ({ guest, uuid: "" });

beforeAll(async () => {
  libvirtd = await startContainerLibvirtd();
  driver = openContainerFenceDriver(libvirtd.outsidePath("/sys/fs/cgroup"));
});
afterAll(() => libvirtd?.stop());

const open = async () =>
  new ContainerHypervisor({
    libvirt: await openLibvirtHypervisor(libvirtd.uri("lxc:///system")),
    cgroupRoot: libvirtd.outsidePath("/sys/fs/cgroup"),
  });

async function started(domain: string): Promise<ContainerHypervisor> {
  const hypervisor = await open();
  await hypervisor.perform(stepOf({ kind: "define-domain", domain, xml: containerXml(domain) }));
  await hypervisor.perform(stepOf({ kind: "start-domain", domain, paused: false, discardSave: false }));
  return hypervisor;
}

async function stateOf(hypervisor: ContainerHypervisor, name: string): Promise<string | undefined> {
  return (await hypervisor.observe()).domains.find((domain) => domain.name === name)?.state;
}

async function seen(guest: string): Promise<string | undefined> {
  // The driver keeps what it found for one turn of the event loop.
  await nextTurn();
  return (await driver.poll([named(guest)]))[0]?.state;
}

it("a container whose end libvirt has missed is off, and libvirt is put right before the next start", async () => {
  await (await started("brief")).close();
  const libvirt = await openLibvirtHypervisor(libvirtd.uri("lxc:///system"));
  const hypervisor = new ContainerHypervisor({ libvirt, cgroupRoot: libvirtd.outsidePath("/sys/fs/cgroup") });
  // libvirt seldom misses one, and cannot be made to.
  const before = await libvirt.observe();
  vi.spyOn(libvirt, "observe").mockResolvedValue(before);
  const performed = vi.spyOn(libvirt, "perform");
  expect(await stateOf(hypervisor, "brief")).toBe("running");
  driver.kill(named("brief"), undefined);
  await expect.poll(() => stateOf(hypervisor, "brief")).toBe("shutoff");
  const blind = new ContainerHypervisor({ libvirt, cgroupRoot: libvirtd.outsidePath("/no/groups") });
  expect(await stateOf(blind, "brief"), "where no group was ever seen, libvirt is believed").toBe("running");
  await hypervisor.perform(stepOf({ kind: "start-domain", domain: "brief", paused: false, discardSave: false }));
  expect(performed.mock.calls[0]?.[0].kind).toBe("destroy-domain");
  expect(await seen("brief")).toBe("running");
  await hypervisor.close();
});

it("a container that libvirt cannot ask to shut down yet is asked again before any force", async () => {
  await (await started("young")).close();
  const libvirt = await openLibvirtHypervisor(libvirtd.uri("lxc:///system"));
  const hypervisor = new ContainerHypervisor({ libvirt, cgroupRoot: libvirtd.outsidePath("/sys/fs/cgroup") });
  const performed = vi.spyOn(libvirt, "perform").mockRejectedValueOnce(new AgentError("ABORTED", "not yet"));
  await hypervisor.perform(stepOf({ kind: "shutdown-domain", domain: "young", timeoutMs: 5_000 }));
  expect(performed.mock.calls[1]?.[0].kind).toBe("shutdown-domain");
  expect(await seen("young")).toBe("off");
  await hypervisor.close();
});

describe("the fencing driver for containers", () => {
  it("stops one without libvirtd, and the agent sees that and lets it go on", async () => {
    await (await started("web1")).close();
    await libvirtd.stopDaemon("SIGKILL");
    expect(driver.has?.(named("web1"))).toBe(true);
    expect(driver.has?.(named("web"))).toBe(false);
    expect(await seen("web1")).toBe("running");
    expect(await driver.suspend(named("web1"))).toBe("done");
    expect(await seen("web1")).toBe("paused");
    await libvirtd.startDaemon();
    const hypervisor = await open();
    expect(await stateOf(hypervisor, "web1")).toBe("paused");
    await hypervisor.perform(stepOf({ kind: "resume-domain", domain: "web1" }));
    expect(await stateOf(hypervisor, "web1")).toBe("running");
    expect(await seen("web1")).toBe("running");
    await hypervisor.close();
  });

  it("ends one that is paused, whose processes would else wait for ever", async () => {
    const hypervisor = await started("web2");
    await driver.suspend(named("web2"));
    expect(driver.kill(named("web2"), undefined)).toBe("done");
    await expect.poll(() => seen("web2")).toBe("off");
    await expect.poll(() => stateOf(hypervisor, "web2")).toBe("shutoff");
    await hypervisor.close();
  });

  it("finds one whose helper has died, which libvirt takes for off, and so does the agent", async () => {
    await (await started("web3")).close();
    await libvirtd.stopDaemon("SIGKILL");
    await libvirtd.run("sh", "-c", "kill -9 $(cat /run/libvirt/lxc/web3.pid)");
    await libvirtd.startDaemon();
    expect(await libvirtd.virsh("domstate", "web3")).toBe("shut off");
    const hypervisor = await open();
    expect(await stateOf(hypervisor, "web3")).toBe("running");
    expect(await seen("web3")).toBe("running");
    await hypervisor.perform(stepOf({ kind: "destroy-domain", domain: "web3" }));
    await expect.poll(() => seen("web3")).toBe("off");
    expect(await stateOf(hypervisor, "web3")).toBe("shutoff");
    await hypervisor.close();
  });
});
