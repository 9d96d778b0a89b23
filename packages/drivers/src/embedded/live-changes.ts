import {
  attributeOf,
  childNamed,
  elementsOf,
  entryFor,
  entryKey,
  ioThreads,
  isModificationOf,
  networkEntries,
  newElement,
  pairChildren,
  parseXml,
  selects,
  withChild,
  withEntry,
  withoutChildren,
  withoutEntries,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { DomainStep, NetworkStep } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";

export type EmbeddedLiveStep = Extract<
  DomainStep,
  { kind: "change-device" | "set-metadata" | "limit-disk" | "limit-guest" | "set-iothreads" | "pin-thread" }
>;

/** Returns the live XML after the step. @throws AgentError NOT_FOUND if a device does not exist */
export function applyLiveStep(xml: string, step: EmbeddedLiveStep): string {
  const root = rootOf(xml);
  const devices = childNamed(root, "devices") ?? newElement("devices");
  switch (step.kind) {
    case "change-device":
      return writeXml(withChild(root, withPart("domain/devices", devices, step.how, rootOf(step.xml))));
    case "set-metadata": {
      const { what, value } = step;
      if (what !== "element")
        return writeXml(value === "" ? withoutChildren(root, what) : withChild(root, newElement(what, {}, [value])));
      const metadata = childNamed(root, "metadata") ?? newElement("metadata");
      const others = elementsOf(metadata).filter((element) => !element.name.startsWith(`${step.prefix}:`));
      return writeXml(withChild(root, { ...metadata, children: value === "" ? others : [...others, rootOf(value)] }));
    }
    case "set-iothreads":
      return writeXml(withIoThreads(root, step));
    case "pin-thread":
      return writeXml(withPin(root, step));
    case "limit-guest":
      return writeXml(withLimits(root, step));
    case "limit-disk": {
      const disk = elementsOf(devices).find((device) => targetOf(device) === step.disk);
      if (disk === undefined) throw new AgentError("NOT_FOUND", `no disk ${step.disk}`);
      const limits = Object.entries(step.limits).map(([name, value]) => newElement(name, {}, [value]));
      const limited =
        limits.length === 0 ? withoutChildren(disk, "iotune") : withChild(disk, newElement("iotune", {}, limits));
      return writeXml(
        withChild(root, { ...devices, children: devices.children.map((node) => (node === disk ? limited : node)) }),
      );
    }
  }
}

function withIoThreads(root: XmlElement, { add, remove }: Extract<DomainStep, { kind: "set-iothreads" }>): XmlElement {
  const threads = new Set([...ioThreads(root), ...add]);
  for (const id of remove) threads.delete(id);
  const ids = [...threads].map((id) => newElement("iothread", { id: String(id) }));
  const counted = withChild(root, newElement("iothreads", {}, [String(threads.size)]));
  return withChild(counted, newElement("iothreadids", {}, ids));
}

function withPin(root: XmlElement, step: Extract<DomainStep, { kind: "pin-thread" }>): XmlElement {
  const { of, thread, processors } = step;
  const number = of === "emulator" ? undefined : String(thread);
  const tuning = childNamed(root, "cputune") ?? newElement("cputune");
  const isOther = (pin: XmlElement) => pin.name !== `${of}pin` || attributeOf(pin, of) !== number;
  const pin = newElement(`${of}pin`, { [of]: number, cpuset: processors });
  const others = elementsOf(tuning).filter(isOther);
  return withChild(root, { ...tuning, children: processors === undefined ? others : [...others, pin] });
}

function withLimits(root: XmlElement, { of, limits }: Extract<DomainStep, { kind: "limit-guest" }>): XmlElement {
  const name = of === "cpu" ? "cputune" : "memtune";
  const tuning = Object.entries(limits).reduce((changed, [parameter, value]) => {
    const limit = newElement(parameter.replace(/^(?:cpu|vcpu)_/, ""), {}, [String(value)]);
    return withChild(changed, limit);
  }, childNamed(root, name) ?? newElement(name));
  return withChild(root, tuning);
}

export function changedNetwork(xml: string, step: Extract<NetworkStep, { kind: "update-network" }>): string {
  const { how, section, parentIndex } = step;
  const network = rootOf(xml);
  const entry = entryFor(network, section, rootOf(step.xml), parentIndex);
  const isOld = how === "detach" ? selects : isModificationOf;
  const old = networkEntries(network).filter(
    (other) => entryKey(other) === entryKey(entry) || (how !== "attach" && isOld(entry, other)),
  );
  const rest = withoutEntries(network, old.slice(0, 1));
  return writeXml(how === "detach" ? rest : withEntry(rest, section, entry.element, parentIndex));
}

function withPart(path: string, list: XmlElement, how: "attach" | "detach" | "update", part: XmlElement): XmlElement {
  if (how === "attach") return { ...list, children: [...list.children, part] };
  const found = pairChildren(path, { ...list, children: [part] }, list).pairs[0]?.observed;
  if (found === undefined) throw new AgentError("NOT_FOUND", `no such ${part.name}`);
  return {
    ...list,
    children: list.children.flatMap((node) => (node !== found ? [node] : how === "detach" ? [] : [part])),
  };
}

function targetOf(device: XmlElement): string | undefined {
  const target = childNamed(device, "target");
  return target && attributeOf(target, "dev");
}

function rootOf(xml: string): XmlElement {
  const parse = parseXml(xml);
  if (!parse.ok) throw new AgentError("XML_INVALID", parse.problem.message);
  return parse.root;
}
