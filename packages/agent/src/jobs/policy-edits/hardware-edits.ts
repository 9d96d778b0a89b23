import {
  deviceKey,
  devicesIn,
  newElement,
  parseXml,
  sizeConflict,
  type WantedSize,
  withChild,
  withSize,
  writeInline,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { GuestPromise } from "@berth/model";
import { deviceTag, NotEditable, type PromiseEditor, tagValues } from "@berth/policy";

export function editSize(editor: PromiseEditor, promise: GuestPromise, size: WantedSize): void {
  const definition = statedDefinition(promise);
  if (definition === undefined) {
    if (size.cpus !== undefined) editor.setResource("env_cpus", String(size.cpus));
    if (size.memoryKib !== undefined) editor.setResource("env_memory", String(size.memoryKib));
    return;
  }
  const conflict = sizeConflict(definition, size);
  if (conflict !== undefined)
    throw new NotEditable(`its definition has ${conflict}, which must change too`, promise.resources.spec ?? promise);
  editor.setResource("env_spec", writeXml(withSize(definition, size)).trimEnd());
}

/**
 * Adds, replaces or removes the disk or interface that has this target or MAC address.
 * @param change receives the device as policy states it, and returns undefined to remove it
 */
export function editDevice(
  editor: PromiseEditor,
  promise: GuestPromise,
  key: string,
  change: (stated: XmlElement | undefined) => XmlElement | undefined,
): void {
  editDevices(editor, promise, (devices) => {
    const index = devices.findIndex((device) => deviceKey(device) === key);
    const device = change(devices[index]);
    return devices.toSpliced(index < 0 ? devices.length : index, 1, ...(device === undefined ? [] : [device]));
  });
}

export function editDevices(
  editor: PromiseEditor,
  promise: GuestPromise,
  change: (stated: readonly XmlElement[]) => readonly XmlElement[],
): void {
  const definition = statedDefinition(promise);
  if (promise.type !== "kvm") throw new NotEditable("devices can be attached to KVM guests only", promise);
  const devices = change(
    definition ? devicesIn(definition) : (promise.devices ?? []).map((xml) => parsed(xml, promise)),
  );
  if (definition === undefined) {
    const others = promise.meta.filter((tag) => tagValues([tag], deviceTag).length === 0);
    editor.setAttribute("meta", [...others, ...devices.map((each) => `${deviceTag}=${writeInline(each)}`)]);
  } else editor.setResource("env_spec", writeXml(withChild(definition, newElement("devices", {}, devices))).trimEnd());
}

/** The devices that the promise states. A guest that is off gets new ones only at its next start. */
export function statedDevices(promise: GuestPromise | undefined): XmlElement {
  const parse = parseXml(
    promise?.resources.spec?.xml ?? `<domain><devices>${promise?.devices?.join("") ?? ""}</devices></domain>`,
  );
  return parse.ok ? parse.root : newElement("domain");
}

/** Undefined for a guest that is built from resources. */
function statedDefinition(promise: GuestPromise): XmlElement | undefined {
  const { spec } = promise.resources;
  if (Object.keys(promise.resources).length === 0)
    throw new NotEditable(
      "the promise states only its placement, and leaves its definition to virsh and virt-manager",
      promise,
    );
  if (spec?.path !== undefined) throw new NotEditable("its definition is in a separate file", spec);
  if (spec?.xml.includes("<!--")) throw new NotEditable("its definition has comments that would be lost", spec);
  return spec && parsed(spec.xml, promise);
}

export function parsed(xml: string, promise: GuestPromise): XmlElement {
  const parse = parseXml(xml);
  if (parse.ok) return parse.root;
  throw new NotEditable(`its XML cannot be read: ${parse.problem.message}`, promise.resources.spec ?? promise);
}
