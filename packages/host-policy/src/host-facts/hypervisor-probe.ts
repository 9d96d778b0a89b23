import { drivers, type HypervisorDriver } from "@berth/drivers/driver-table";
import { type GuestType, guestTypes, isCloudType } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { type BerthConfig, uriOf } from "@berth/runtime/config/berth-config";
import type { HypervisorFacts } from "./host-facts.ts";

/** Remote URIs are skipped: classes describe this host, and a remote probe could block until a network timeout. */
export async function probeHypervisors(config: BerthConfig): Promise<HypervisorFacts> {
  if (config.embedded) return { hypervisors: guestTypes.filter((type) => !isCloudType(type)) };
  const answers = await Promise.all(guestTypes.map((type) => probe(type, uriOf(type, config))));
  const reachable = answers.filter((answer) => answer !== undefined);
  const libvirtVersion = reachable[0]?.libvirtVersion;
  return {
    hypervisors: reachable.map(({ type }) => type),
    ...(libvirtVersion !== undefined && { libvirtVersion }),
  };
}

async function probe(
  type: GuestType,
  uri: string | undefined,
): Promise<{ type: GuestType; libvirtVersion: string } | undefined> {
  const driver: HypervisorDriver = drivers[type];
  if (driver.probe === undefined || uri === undefined || /^[a-z+]+:\/\/[^/]/.test(uri)) return undefined;
  try {
    return { type, libvirtVersion: await driver.probe(uri) };
  } catch (error) {
    if (error instanceof AgentError) return undefined;
    throw error;
  }
}
