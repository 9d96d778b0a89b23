/**
 * libvirt adds elements to every definition that it stores, and an older libvirt rejects some of them. Definitions
 * travel between hosts in state records, migrations and imported policy, so without this module a guest that was once
 * on an upgraded host could not return to the others.
 */
import {
  attributeOf,
  childNamed,
  parseXml,
  textOf,
  withAttribute,
  withChild,
  withoutChildren,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { Connection, Domain } from "node-libvirt";
import { isDaemonError } from "./libvirt-failure.ts";

export async function defineDomain({ domains }: Pick<Connection, "domains">, xml: string): Promise<Domain> {
  try {
    return await domains.define(xml);
  } catch (error) {
    const parse = isDaemonError(error) ? parseXml(xml) : undefined;
    if (parse?.ok !== true) throw error;
    const older = withoutAdditions(parse.root);
    if (older === parse.root) throw error;
    return domains.define(writeXml(older));
  }
}

/** The guest's hardware stays the same. Returns its argument if a newer libvirt has added nothing. */
export function withoutAdditions(domain: XmlElement): XmlElement {
  return withChosenFirmware(withoutBuiltInWatchdog(domain));
}

/** libvirt 9.1 lists the watchdog that is part of every q35 machine. */
function withoutBuiltInWatchdog(domain: XmlElement): XmlElement {
  const devices = childNamed(domain, "devices");
  if (devices === undefined) return domain;
  const children = devices.children.filter(
    (device) =>
      typeof device === "string" ||
      device.name !== "watchdog" ||
      attributeOf(device, "model") !== "itco" ||
      (attributeOf(device, "action") ?? "reset") !== "reset",
  );
  return children.length === devices.children.length ? domain : withChild(domain, { ...devices, children });
}

/**
 * libvirt 9.2 stores the firmware that it selected next to the auto-selection request. The selected firmware is kept,
 * because the UEFI variables match it.
 */
function withChosenFirmware(domain: XmlElement): XmlElement {
  const os = childNamed(domain, "os");
  const loader = os && childNamed(os, "loader");
  if (os === undefined || loader === undefined || textOf(loader) === "" || !os.attributes.has("firmware"))
    return domain;
  return withChild(domain, withoutChildren(withAttribute(os, "firmware", undefined), "firmware"));
}
