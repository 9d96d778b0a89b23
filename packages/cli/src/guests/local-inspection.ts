/** Inspects this host with the user's own rights, where no agent does it: without `--push`, and for an older agent. */
import type { Link, LinkFacts } from "@berth/agent/guests/inspection-calls";
import type { FleetAccess } from "@berth/agent/operations/fleet-access";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { type ImageRequest, inspectImage } from "@berth/storage";

export async function localLinkFacts(link: Link, config: BerthConfig): Promise<LinkFacts | undefined> {
  const { BerthHost } = await import("@berth/agent/converge/converge");
  const { readLinkFacts, thisLinkHost } = await import("@berth/agent/guests/link-facts");
  const networkXml = async (name: string) => {
    await using host = new BerthHost({ config });
    const [kvm] = await host.observations(["kvm"]);
    if (kvm?.uri === undefined || "error" in kvm) return undefined;
    return (await host.networkDefinitions(kvm.uri, [name])).texts.get(name);
  };
  return readLinkFacts(link, thisLinkHost(config, networkXml));
}

export function withLocalInspection(fleet: FleetAccess, readConfig: () => Promise<BerthConfig>): FleetAccess {
  return {
    ...fleet,
    async inspect(host, call, request) {
      const isLocal = host === (await fleet.rollout()).self;
      if (isLocal && call === "inspectImage") return (await inspectImage(request as ImageRequest)) as never;
      if (isLocal && call === "inspectLink")
        return { facts: await localLinkFacts(request as Link, await readConfig()) } as never;
      return fleet.inspect(host, call, request);
    },
  };
}
