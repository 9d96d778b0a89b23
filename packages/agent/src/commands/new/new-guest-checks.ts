/** The checks of a new guest's devices and addresses. They read device XML, so they cover every way of stating a device. */

import {
  attributeOf,
  childNamed,
  deviceKey,
  devicesIn,
  imageFormat,
  parseXml,
  staticAddressesName,
  staticAddressesOf,
  type XmlElement,
} from "@berth/domain-xml";
import { firstLink, type GuestLink, linksOf } from "@berth/host-policy/guest-links";
import { isSharedPath } from "@berth/host-policy/shared-path";
import type { GuestPromise } from "@berth/model";
import { diskFileTag, tagValues } from "@berth/policy";
import { AgentError } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import type { ImageRequest } from "@berth/storage";
import type { NewGuest } from "../../converge/new-guest-schema.ts";
import { statedDevices } from "../../jobs/policy-edits/hardware-edits.ts";
import type { FleetAccess } from "../fleet-access.ts";
import { checkImage } from "../shared/image-checks.ts";
import { askHosts, hostsLacking, requireOnHosts } from "../shared/remote-guest.ts";
import {
  type AddressHolder,
  addressWarnings,
  checkVlan,
  isSingleAddress,
  type LinkFactsByHost,
} from "./link-checks.ts";

/** @throws AgentError FIELD_INVALID */
export function parseDevices({ devices = [] }: Pick<NewGuest, "devices">): readonly XmlElement[] {
  return devices.map((xml, index) => {
    const parse = parseXml(xml);
    if (parse.ok) return parse.root;
    throw new AgentError("FIELD_INVALID", `command.definition.devices.${index}: ${parse.problem.message}`);
  });
}

function fileOf(device: XmlElement): ImageRequest | undefined {
  const source = device.name === "disk" ? childNamed(device, "source") : undefined;
  const path = source && attributeOf(source, "file");
  if (source === undefined || !path?.startsWith("/") || attributeOf(source, "startupPolicy") === "optional")
    return undefined;
  // libvirt takes an image without a stated format for a raw one.
  const format = imageFormat(device) ?? "raw";
  return attributeOf(device, "device") === "cdrom" && format === "raw"
    ? { path, use: "medium" }
    : { path, use: "disk", format };
}

/** Returns the warnings. @throws AgentError */
export async function checkOnHosts(guest: NewGuest, fleet: FleetAccess): Promise<readonly string[]> {
  const [subject, devices, snapshot] = [{ name: guest.name, fleet }, parseDevices(guest), await fleet.snapshot()];
  const { promises } = snapshot.policy;
  const warnings: string[] = [];
  for (const file of devices.flatMap((device) => fileOf(device) ?? []))
    warnings.push(...(await checkImage(file, subject)).warnings);
  warnings.push(...(await checkInterfaces(guest, fleet)));
  for (const { kind, name } of linksOf(guest.network, devices).filter((link) => link !== undefined)) {
    if (kind === "bridge") warnings.push(...(await requireOnHosts({ kind, name }, subject)));
    else if (!promises.some((each) => each.kind === "network" && each.name === name)) {
      // Debian installs the network `default` without starting it.
      const hosts = (await hostsLacking({ kind, name }, fleet)).lacking.join(", ");
      if (hosts !== "")
        warnings.push(`warning: network ${name} is not active on ${hosts}; ${guest.name} starts only where it is.`);
    }
  }
  return warnings;
}

type Connected = Pick<NewGuest, "name" | "network" | "devices" | "ip">;

/** Compares a guest's new interfaces with the hosts and the other guests. Returns the warnings. @throws AgentError */
export async function checkInterfaces(guest: Connected, fleet: FleetAccess): Promise<readonly string[]> {
  const { promises, guarded } = (await fleet.snapshot()).policy;
  const guests = [...promises, ...guarded].filter((each) => each.kind === "guest");
  const holders = addressHolders(guests, guest.ip === undefined ? [] : await fleet.guests());
  const macs = parseDevices(guest).flatMap((device) => (device.name === "interface" && deviceKey(device)) || []);
  // The text is searched, because parsing every definition would take long in a large fleet.
  const twins = macs.flatMap((mac) =>
    guests
      .filter(
        ({ name, resources, devices = [] }) =>
          name !== guest.name && [resources.spec?.xml, ...devices].join().toLowerCase().includes(mac),
      )
      .map(({ name }) => `warning: ${mac} is also a MAC address of ${name}.`),
  );
  const ofLinks = await checkLinks(guest, holders, async (link) => {
    const answers = await askHosts(fleet, "inspectLink", link);
    return new Map([...answers].flatMap(([host, { facts }]) => (facts === undefined ? [] : [[host, facts]])));
  });
  return [...twins, ...ofLinks];
}

/** Checks the VLANs and static addresses, and returns the warnings. @throws AgentError USAGE */
export async function checkLinks(
  guest: Connected,
  holders: readonly AddressHolder[],
  inspect: (link: GuestLink) => Promise<LinkFactsByHost>,
): Promise<readonly string[]> {
  const links = linksOf(guest.network, parseDevices(guest));
  if (links.length === 0) return [`warning: ${guest.name} gets no network interface; give it a network or a bridge.`];
  const warnings: string[] = [];
  for (const [index, link] of links.entries()) {
    const ip = index === 0 ? guest.ip : undefined;
    const facts = link !== undefined && (ip ?? link.vlan) !== undefined ? await inspect(link) : new Map();
    warnings.push(...(link ? checkVlan(link, facts) : []), ...(ip ? addressWarnings(ip, link, facts, holders) : []));
  }
  return warnings;
}

/** @param observed the addresses that the hosts have seen, which include those from DHCP */
export function addressHolders(
  promises: readonly GuestPromise[],
  observed: readonly { readonly name: string; readonly addresses?: readonly string[] }[] = [],
): readonly AddressHolder[] {
  const stated = promises.flatMap((promise) => {
    // A clone has its addresses in its definition, which is parsed only then.
    const definition = promise.resources.spec?.xml.includes(staticAddressesName) ? statedDevices(promise) : undefined;
    const addresses = [
      promise.login?.ip?.addresses,
      promise.interface?.addresses,
      definition && staticAddressesOf(definition),
    ].flatMap((each) => each ?? []);
    if (addresses.length === 0 || promise.state === "delete") return [];
    const link = definition ? linksOf(undefined, devicesIn(definition))[0] : firstLink(promise);
    return [{ name: promise.name, addresses, link }];
  });
  const links = new Map(stated.map(({ name, link }) => [name, link]));
  return [...stated, ...observed.map(({ name, addresses = [] }) => ({ name, addresses, link: links.get(name) }))];
}

function hasOutsideGateway({ ip }: NewGuest): boolean {
  const isRouted = (address: string) =>
    ip?.gateways.some((each) => each.includes(":") === address.includes(":") && !/^fe80:/i.test(each));
  return ip?.addresses.some((address) => isSingleAddress(address) && isRouted(address)) === true;
}

/** What the operator should know of the guest's disk, login and first start. */
export function newGuestNotes(guest: NewGuest, { volumeDir }: BerthConfig): readonly string[] {
  const { name, image, pool, user, keys, password, userData, ip } = guest;
  const [file = `${name}.qcow2`] = tagValues(guest.tags ?? [], diskFileTag);
  const [disk, devices] = [`${volumeDir}/${file}`, parseDevices(guest)];
  const isBased = pool === undefined && image !== undefined;
  const isInstalled = image === undefined && devices.some((device) => device.name === "graphics");
  return [
    pool === undefined &&
      !isSharedPath(disk) &&
      `The disk ${disk} will be local, so ${name} cannot fail over. To change that, put volume_dir on shared storage.`,
    isBased && !isSharedPath(image) && `${image} is not on shared storage: copy it to that path on every host.`,
    isBased && `The disk depends on ${image}: never change or remove it.`,
    (keys.length > 0 || password !== undefined) && `The login is ${user}.`,
    (password ?? userData) !== undefined &&
      "The guest's definition will contain its password hash and user data. Every local user of its hosts can read that.",
    ip?.gateways.length === 0 && `Without --gateway, ${name} reaches only its own subnet.`,
    hasOutsideGateway(guest) &&
      "A gateway outside the subnet needs cloud-init 23.1 with netplan, or 24.2 with networkd.",
    ip?.dns.length === 0 && `Without --dns, ${name} has no DNS server.`,
    isInstalled &&
      `Install it on its display: \`berth console ${name} --vnc\`. It boots from its disk once that is bootable.`,
    isInstalled &&
      devices.some((device) => fileOf(device)?.use === "medium") &&
      `Afterward, eject the installer: \`berth detach ${name} --cdrom\`.`,
  ].filter((note) => note !== false);
}
