import { canTagVlans, parseXml } from "@berth/domain-xml";
import type { StaticAddresses } from "@berth/model";
import { addressProblem } from "@berth/policy";
import { readHostConfig } from "../core/host-config.ts";
import type { HostOptions } from "../core/options.ts";
import type { Session } from "../core/session.ts";
import { usage } from "./option-errors.ts";

export interface NetworkOptions extends HostOptions {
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
  const values = (texts: readonly string[] = []) => [...new Set(texts.flatMap((text) => text.trim().split(/[\s,]+/)))];
  const ip = { addresses: values(address), gateways: values(gateway), dns: values(dns) };
  const problem = addressProblem(ip);
  if (problem === undefined) return ip;
  throw usage(problem, "Write, for example: --address 192.0.2.10/24 --gateway 192.0.2.1 --dns 192.0.2.53");
}

/** libvirt defines a guest with a VLAN on any network, and refuses only its start. @throws CliError USAGE */
export async function readVlan(options: NetworkOptions, session: Session): Promise<number | undefined> {
  const { vlan, network, bridge } = options;
  if (vlan === undefined) return undefined;
  const id = /^\d+$/.test(vlan) ? Number(vlan) : 0;
  if (id < 1 || id > 4094) throw usage(`--vlan ${vlan} is not valid`, "Give a whole number from 1 to 4094.");
  const canTag = bridge === undefined && (await networkTagsVlans(options, session));
  if (canTag === false)
    throw usage(
      `--vlan needs a --network on Open vSwitch or SR-IOV, which ${bridge === undefined ? network : `the bridge ${bridge}`} is not`,
      `Or create a bridge on each host's interface for VLAN ${id}, and give it as --bridge, without --vlan.`,
    );
  if (canTag === undefined)
    session.note(
      `warning: the network ${network} cannot be read on this host. With --vlan, it must use Open vSwitch or SR-IOV.`,
      "yellow",
    );
  return id;
}

async function networkTagsVlans(options: NetworkOptions, session: Session): Promise<boolean | undefined> {
  const { BerthHost } = await import("@berth/agent/converge/converge");
  await using host = new BerthHost({ config: await readHostConfig(options, session) });
  const [kvm] = await host.observations(["kvm"]);
  if (kvm?.uri === undefined || "error" in kvm) return undefined;
  const { texts } = await host.networkDefinitions(kvm.uri, [options.network]);
  const parse = parseXml(texts.get(options.network) ?? "");
  return parse.ok ? canTagVlans(parse.root) : undefined;
}
