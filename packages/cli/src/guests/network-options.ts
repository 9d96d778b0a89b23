import { vlanId } from "@berth/agent/commands/new/new-guest-request";
import type { StaticAddresses } from "@berth/model";
import { addressProblem } from "@berth/policy";
import { usage } from "./option-errors.ts";

export interface NetworkOptions {
  readonly image?: string;
  readonly network: string;
  readonly bridge?: string;
  readonly vlan?: string;
  readonly address?: readonly string[];
  readonly gateway?: readonly string[];
  readonly dns?: readonly string[];
}

/** @throws CliError USAGE */
export function readAddresses({ image, address, gateway, dns }: NetworkOptions): StaticAddresses | undefined {
  if ((address ?? gateway ?? dns) === undefined) return undefined;
  if (image === undefined)
    throw usage("--address, --gateway and --dns need --image", "An installer asks for the address itself.");
  const values = (texts: readonly string[] = []) => [...new Set(texts)];
  const ip = { addresses: values(address), gateways: values(gateway), dns: values(dns) };
  const problem = addressProblem(ip);
  if (problem === undefined) return ip;
  throw usage(problem, "Write, for example: --address 192.0.2.10/24 --gateway 192.0.2.1 --dns 192.0.2.53");
}

/** @throws CliError USAGE */
export function parseVlan(text: string): number {
  const { data } = vlanId.safeParse(/^\d+$/.test(text) ? Number(text) : text);
  if (data !== undefined) return data;
  throw usage(`--vlan ${text} is not valid`, `Give a whole number from ${vlanId.minValue} to ${vlanId.maxValue}.`);
}
