import { macAddress, vlanId } from "@berth/agent/commands/shared/interface-fields";
import type { StaticAddresses } from "@berth/model";
import { addressProblem } from "@berth/policy";
import type { Command } from "commander";
import { listed } from "../core/options.ts";
import { usage } from "./option-errors.ts";

export interface InterfaceOptions {
  readonly mac?: string;
  readonly vlan?: string;
}

export interface AddressOptions {
  readonly address?: readonly string[];
  readonly gateway?: readonly string[];
  readonly dns?: readonly string[];
}

export function addInterfaceOptions(command: Command): Command {
  return command
    .option("--mac <address>", "MAC address (default: a new one)")
    .option("--vlan <id>", "VLAN; needs Open vSwitch, SR-IOV or libvirt 11");
}

export function addAddressOptions(command: Command): Command {
  return command
    .option("--address <ip/prefix>", "static address (default: DHCP); may be repeated", listed)
    .option("--gateway <ip>", "default gateway; one each for IPv4 and IPv6", listed)
    .option("--dns <ip>", "DNS server; may be repeated", listed);
}

/** @throws CliError USAGE */
export function readAddresses({ address, gateway, dns }: AddressOptions): StaticAddresses | undefined {
  if ((address ?? gateway ?? dns) === undefined) return undefined;
  const values = (texts: readonly string[] = []) => [...new Set(texts)];
  const ip = { addresses: values(address), gateways: values(gateway), dns: values(dns) };
  const problem = addressProblem(ip);
  if (problem === undefined) return ip;
  throw usage(problem, "Write, for example: --address 192.0.2.10/24 --gateway 192.0.2.1 --dns 192.0.2.53");
}

/** @throws CliError USAGE */
export function readInterface({ mac, vlan }: InterfaceOptions) {
  return { ...(mac !== undefined && { mac: parseMac(mac) }), ...(vlan !== undefined && { vlan: parseVlan(vlan) }) };
}

/** Windows and some DHCP servers write dashes. */
function parseMac(text: string): string {
  const { data, error } = macAddress.safeParse(text.replaceAll("-", ":"));
  if (data !== undefined) return data;
  throw usage(`--mac ${text} ${error?.issues[0]?.message}`, "Write, for example: --mac 52:54:00:12:34:56");
}

function parseVlan(text: string): number {
  const { data } = vlanId.safeParse(/^\d+$/.test(text) ? Number(text) : text);
  if (data !== undefined) return data;
  throw usage(`--vlan ${text} is not valid`, `Give a whole number from ${vlanId.minValue} to ${vlanId.maxValue}.`);
}
