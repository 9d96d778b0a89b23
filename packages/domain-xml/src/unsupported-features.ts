/** KVM features in a definition for Xen or a container are only warnings, because the host's libvirt decides. */
import type { GuestType } from "@berth/model";
import { errorAt, type SpecError } from "./spec-error.ts";
import { attributeOf, childNamed, childrenNamed, textOf, type XmlElement } from "./xml-tree.ts";

const systems: Partial<Record<GuestType, readonly string[]>> = {
  xen: ["hvm", "xenpvh", "xen", "linux"],
  zone: ["exe"],
};
const xenMachines = ["xenfv", "xenpvh", "xenpv"];

export function unsupportedFeatures(type: GuestType, domain: XmlElement): SpecError[] {
  const known = systems[type];
  if (known === undefined) return [];
  const found: SpecError[] = [];
  const lacks = (what: string, at: XmlElement, hint: string) =>
    found.push({ ...errorAt("SPEC_TYPE_LACKS", `Type ${type} has no ${what}.`, at, hint), severity: "warning" });
  for (const system of below(domain, "os", "type")) {
    const [name, machine] = [textOf(system), attributeOf(system, "machine")];
    if (!known.includes(name)) lacks(`guests of the kind "${name}"`, system, known.join(" or "));
    if (type === "xen" && machine !== undefined && !xenMachines.includes(machine))
      lacks(`machine "${machine}"`, system, xenMachines.join(" or "));
  }
  for (const disk of type === "xen" ? below(domain, "devices", "disk") : []) {
    const target = childNamed(disk, "target");
    if (target !== undefined && attributeOf(target, "dev")?.startsWith("vd") === true)
      lacks("virtio disks", target, "<target dev='xvda' bus='xen'/>");
  }
  return found;
}

function below(domain: XmlElement, parent: string, name: string): readonly XmlElement[] {
  return childrenNamed(domain, parent).flatMap((element) => childrenNamed(element, name));
}
