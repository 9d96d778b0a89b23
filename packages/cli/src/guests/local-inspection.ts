/** Inspects this host with the user's own rights, because no agent does it for a command without `--push`. */
import type { Link, LinkFacts } from "@berth/agent/guests/inspection-calls";
import type { BerthConfig } from "@berth/runtime/config/berth-config";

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
