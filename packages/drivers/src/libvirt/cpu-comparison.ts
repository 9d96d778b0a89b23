/**
 * libvirt compares a CPU with the hypervisor's model of the host. That model omits features that QEMU provides only on
 * request, such as AMD's `topoext`, so a feature that the comparison misses is not always absent.
 */
import { attributeOf, childNamed, elementsOf, newElement, withChild, type XmlElement } from "@berth/domain-xml";
import type { Connection } from "node-libvirt";
import type { Requirement } from "../host-fit.ts";
import { isDaemonError, isLibvirtCode } from "./libvirt-failure.ts";
import { comparedCpu, machineOf } from "./requirements.ts";

type Host = Pick<Connection["host"], "compareCpu" | "compareHypervisorCpu">;
type Compared = Pick<Extract<Requirement, { kind: "machine" }>, "machine" | "cpu" | "isRunning">;

const strict = { failIncompatible: true };

/** Returns why this host cannot provide the CPU. For a start, libvirt also accepts the physical CPU's features. */
export async function cpuObstacle(host: Host, { machine, cpu, isRunning }: Compared): Promise<string | undefined> {
  if (cpu === undefined) return undefined;
  const objection = await objectionOf(host.compareHypervisorCpu(machine, cpu, strict));
  const missing = featuresIn(objection);
  if (isRunning || missing.length === 0) return objection;
  const physical = await objectionOf(host.compareCpu(cpu, strict));
  if (physical === undefined) return undefined;
  const lacking = featuresIn(physical);
  return lacking.length === 0 || missing.some((name) => lacking.includes(name)) ? objection : undefined;
}

/** Disables the features that the comparison misses on this host, although the guest is running here with them. */
export async function withComparableCpu(host: Host, running: XmlElement): Promise<XmlElement> {
  const compared = { machine: machineOf(running), ...comparedCpu(running), isRunning: true } as const;
  const objection = await cpuObstacle(host, compared).catch((error: unknown) => {
    if (!isDaemonError(error)) throw error;
    return undefined;
  });
  const [cpu, missed] = [childNamed(running, "cpu"), featuresIn(objection)];
  if (cpu === undefined || missed.length === 0) return running;
  const others = elementsOf(cpu).filter((each) => !missed.includes(attributeOf(each, "name") ?? ""));
  const disabled = missed.map((name) => newElement("feature", { policy: "disable", name }));
  return withChild(running, { ...cpu, children: [...others, ...disabled] });
}

async function objectionOf(comparison: Promise<unknown>): Promise<string | undefined> {
  try {
    await comparison;
    return undefined;
  } catch (error) {
    if (!isDaemonError(error) || isLibvirtCode(error, "VIR_ERR_NO_SUPPORT", "VIR_ERR_OPERATION_UNSUPPORTED"))
      throw error;
    return error.message;
  }
}

/** libvirt translates its messages, so only the list after the last colon is read. */
function featuresIn(objection: string | undefined): readonly string[] {
  return /: ((?:[\w.-]+, )*[\w.-]+)$/.exec(objection ?? "")?.[1]?.split(", ") ?? [];
}
