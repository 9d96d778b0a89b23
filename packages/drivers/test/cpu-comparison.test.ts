import { LibvirtError } from "node-libvirt";
import { expect, test } from "vitest";
import { cpuObstacle, withComparableCpu } from "../src/libvirt/cpu-comparison.ts";
import { rootOf } from "../src/libvirt/migration/running-disks.ts";
import { comparedCpu, machineOf } from "../src/libvirt/requirements.ts";

type Host = Parameters<typeof cpuObstacle>[0];

/** A real comparison needs KVM on two particular CPUs. */
function hostWithout(inModel: string[], physically: string[]) {
  const compare = async (cpu: string, absent: string[]) => {
    const missing = absent.filter((name) => new RegExp(`require. name=.${name}`).test(cpu));
    const message = `the CPU is incompatible with host CPU: Host CPU does not provide required features: ${missing.join(", ")}`;
    if (missing.length > 0) throw new LibvirtError("VIR_ERR_CPU_INCOMPATIBLE", message, { libvirt: {} as never });
  };
  return {
    compareHypervisorCpu: (_: unknown, cpu: string) => compare(cpu, inModel),
    compareCpu: (cpu: string) => compare(cpu, physically),
  } as unknown as Host;
}

const features = ["topoext", "avx2"].map((name) => `<feature policy='require' name='${name}'/>`).join("");
const guest = (id: string) => rootOf(`<domain type='kvm' ${id}><cpu><model>EPYC</model>${features}</cpu></domain>`);
const obstacle = (host: Host, root: ReturnType<typeof guest>) =>
  cpuObstacle(host, { machine: machineOf(root), ...comparedCpu(root) });
const epyc = hostWithout(["topoext"], []);

test("a running guest fits a host like its own, but not one whose hypervisor lacks a feature", async () => {
  const running = await withComparableCpu(epyc, guest("id='1'"));
  expect(await obstacle(epyc, running)).toBeUndefined();
  expect(await obstacle(hostWithout(["topoext", "avx2"], []), running)).toMatch(/features: avx2$/);
});

test("a start needs a feature from either the hypervisor's model or the physical CPU", async () => {
  expect(await obstacle(epyc, guest(""))).toBeUndefined();
  expect(await obstacle(hostWithout(["avx2"], ["avx2"]), guest(""))).toContain("avx2");
});
