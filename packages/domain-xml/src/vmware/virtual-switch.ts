/**
 * A virtual switch of an ESX host, which libvirt's format represents as a network with port groups. A switch assigns no
 * addresses and is always active.
 *
 * Source: https://libvirt.org/formatnetwork.html
 */
import { errorAt, type SpecError } from "../spec-error.ts";
import {
  attributeOf,
  childNamed,
  childrenNamed,
  elementsOf,
  newElement,
  textOf,
  type XmlElement,
} from "../xml-tree.ts";

export interface PortGroup {
  readonly name: string;
  /** The VLAN ID; 0 means untagged. */
  readonly vlan: number;
}

export interface VirtualSwitch {
  readonly name: string;
  /** The host's physical NICs on this switch, such as `vmnic1`. */
  readonly uplinks: readonly string[];
  readonly portGroups: readonly PortGroup[];
}

export function readSwitch(root: XmlElement): {
  readonly virtualSwitch: VirtualSwitch;
  readonly errors: readonly SpecError[];
} {
  const errors: SpecError[] = [];
  const unsupported = (at: XmlElement, message: string, hint?: string) =>
    void errors.push(errorAt("SPEC_NOT_IN_VSPHERE", message, at, hint));
  for (const part of elementsOf(root)) {
    if (!["name", "uuid", "forward", "portgroup"].includes(part.name))
      unsupported(part, `A vSphere switch does not support <${part.name}>: it does not assign addresses.`);
  }
  const forward = childNamed(root, "forward");
  if (forward !== undefined && attributeOf(forward, "mode") !== "bridge")
    unsupported(forward, "A vSphere switch supports only bridging.", "<forward mode='bridge'>");
  const virtualSwitch = {
    name: textOf(childNamed(root, "name") ?? newElement("name")),
    uplinks: (forward === undefined ? [] : childrenNamed(forward, "interface")).flatMap(
      (nic) => attributeOf(nic, "dev") ?? [],
    ),
    portGroups: childrenNamed(root, "portgroup").flatMap((group) => {
      const name = attributeOf(group, "name");
      if (name === undefined) unsupported(group, "A port group needs a name.", "<portgroup name='lab'/>");
      for (const part of elementsOf(group)) {
        if (part.name !== "vlan") unsupported(part, `<${part.name}> of a port group is set in vSphere.`);
      }
      return name === undefined ? [] : [{ name, vlan: vlanOf(group, unsupported) }];
    }),
  };
  return { virtualSwitch, errors };
}

function vlanOf(group: XmlElement, unsupported: (at: XmlElement, message: string, hint?: string) => void): number {
  const vlan = childNamed(group, "vlan");
  const tags = vlan === undefined ? [] : childrenNamed(vlan, "tag");
  if (vlan === undefined) return 0;
  const id = Number(attributeOf(tags[0] ?? vlan, "id"));
  if (tags.length === 1 && Number.isInteger(id) && id > 0 && id < 4095) return id;
  unsupported(vlan, "A vSphere port group must have one VLAN from 1 to 4094.", "<vlan><tag id='7'/></vlan>");
  return 0;
}

export function switchElement({ name, uplinks, portGroups }: VirtualSwitch, uuid: string): XmlElement {
  const nics = uplinks.map((dev) => newElement("interface", { dev }));
  return newElement("network", {}, [
    newElement("name", {}, [name]),
    newElement("uuid", {}, [uuid]),
    nics.length === 0 ? undefined : newElement("forward", { mode: "bridge" }, nics),
    ...portGroups.map((group) => {
      const vlan = newElement("vlan", {}, [newElement("tag", { id: String(group.vlan) })]);
      return newElement("portgroup", { name: group.name }, [group.vlan === 0 ? undefined : vlan]);
    }),
  ]);
}
