import { existsSync } from "node:fs";
import { childNamed, childrenNamed, descend, textOf, withChild, writeXml, type XmlElement } from "@berth/domain-xml";
import type { Connection, DomainCapabilitiesRequest } from "node-libvirt";
import type { Obstacle } from "../../guest-mover.ts";
import { isAnswer } from "../libvirt-failure.ts";
import { devicesOf, rootOf, stated } from "./running-disks.ts";

export async function hostObstacle(connection: Connection, root: XmlElement): Promise<Obstacle | undefined> {
  const remedy = "install the same QEMU on both hosts, or a newer one at the destination";
  return (
    (await refusal(connection.host.domainCapabilities(kindOf(root)), remedy)) ??
    (await processorObstacle(connection, root)) ??
    (await networkObstacle(connection, root)) ??
    firmwareObstacle(root)
  );
}

/** libvirt's own words, where it refuses the call. */
export async function refusal(call: Promise<unknown>, remedy: string): Promise<Obstacle | undefined> {
  try {
    await call;
    return undefined;
  } catch (error) {
    if (!isAnswer(error)) throw error;
    return { why: error.message, remedy };
  }
}

/** "The processor of the host" means another one on each host: this spells out what it is here. */
export async function withRealProcessor({ host }: Connection, root: XmlElement): Promise<XmlElement> {
  if (!["host-passthrough", "maximum"].includes(stated(root, "cpu", "mode") ?? "")) return root;
  const offered = childNamed(rootOf(await host.domainCapabilities(kindOf(root))), "cpu");
  const model =
    offered && childrenNamed(offered, "mode").find(({ attributes }) => attributes.get("name") === "host-model");
  if (model === undefined) return root;
  return withChild(root, {
    ...model,
    name: "cpu",
    attributes: new Map([
      ["mode", "custom"],
      ["match", "exact"],
    ]),
  });
}

function kindOf(root: XmlElement): DomainCapabilitiesRequest {
  const [emulator, machine] = [descend(root, "devices", "emulator"), descend(root, "os", "type")?.attributes];
  return {
    emulator: emulator && textOf(emulator),
    arch: machine?.get("arch"),
    machine: machine?.get("machine"),
    type: root.attributes.get("type"),
  };
}

async function processorObstacle({ host }: Connection, root: XmlElement): Promise<Obstacle | undefined> {
  const cpu = childNamed(root, "cpu");
  // An emulated processor is the same everywhere.
  if (cpu === undefined || !childNamed(cpu, "model") || root.attributes.get("type") !== "kvm") return undefined;
  const compared = host.compareHypervisorCpu(kindOf(root), writeXml(cpu), { failIncompatible: true });
  return refusal(compared, "give the guest a CPU model that both hosts have (`virsh hypervisor-cpu-baseline`)");
}

async function networkObstacle({ networks }: Connection, root: XmlElement): Promise<Obstacle | undefined> {
  for (const card of devicesOf(root, "interface")) {
    const network = stated(card, "source", "network");
    if (network !== undefined) {
      if ((await networks.list({ active: true })).some(({ name }) => name === network)) continue;
      return { why: `network ${network} is not active`, remedy: "promise the network on both hosts" };
    }
    const device = stated(card, "source", "bridge") ?? stated(card, "source", "dev");
    if (device === undefined || existsSync(`/sys/class/net/${device}`)) continue;
    return { why: `there is no network device ${device}`, remedy: "give it the same name on both hosts" };
  }
  return undefined;
}

function firmwareObstacle(root: XmlElement): Obstacle | undefined {
  const paths = ["loader", "kernel", "initrd"].flatMap((name) => descend(root, "os", name) ?? []).map(textOf);
  const missing = paths.find((path) => path !== "" && !existsSync(path));
  return missing === undefined ? undefined : { why: `${missing} is missing`, remedy: "install it on both hosts" };
}
