/**
 * Sets the error policy of remote disks. By default libvirt passes an I/O error to the guest when the server does not
 * respond, and most guests then make their file system read-only. With `stop`, QEMU pauses the guest and retries the
 * request when the guest resumes.
 */
import { attributeOf, childNamed, newElement, withAttribute, withChild, type XmlElement } from "./xml-tree.ts";

const qemuTypes: ReadonlySet<string> = new Set(["kvm", "qemu", "hvf"]);

/** @param hasReservations includes devices, whose writes fail on a new SCSI path until it is registered */
export function withStopOnError(domain: XmlElement, hasReservations = false): XmlElement {
  const devices = childNamed(domain, "devices");
  if (devices === undefined || !qemuTypes.has(attributeOf(domain, "type") ?? "")) return domain;
  const types = hasReservations ? ["network", "block", "volume"] : ["network"];
  const children = devices.children.map((node) => {
    return typeof node !== "string" && isDiskOf(types, node) ? stoppingOnError(node) : node;
  });
  return withChild(domain, { ...devices, children });
}

function isDiskOf(types: readonly string[], device: XmlElement): boolean {
  const kind = attributeOf(device, "device") ?? "disk";
  return device.name === "disk" && types.includes(attributeOf(device, "type") ?? "") && kind === "disk";
}

function stoppingOnError(disk: XmlElement): XmlElement {
  const driver = childNamed(disk, "driver") ?? newElement("driver", { name: "qemu" });
  if (attributeOf(driver, "error_policy") !== undefined || attributeOf(driver, "rerror_policy") !== undefined)
    return disk;
  return withChild(disk, withAttribute(withAttribute(driver, "error_policy", "stop"), "rerror_policy", "stop"));
}
