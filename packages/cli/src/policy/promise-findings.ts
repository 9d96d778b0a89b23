import type { PolicyLoad } from "@berth/host-policy/policy-load-types";
import type { Diagnostic, EnvironmentPromise } from "@berth/model";
import { fleetPresence } from "../core/fleet-presence.ts";
import type { readDaemonConfig } from "../core/host-config.ts";

type HostConfig = Awaited<ReturnType<typeof readDaemonConfig>>;

/** Returns what is wrong with the promises of a policy that has been evaluated. A check and a push both show it. */
export async function promiseFindings(load: PolicyLoad, host: HostConfig): Promise<readonly Diagnostic[]> {
  return [...(await checkDefinitions(load, host)), ...(await checkFleetRules(load, host))];
}

/** Checks for duplicate identities and unsuitable storage. Loads its modules only if the policy describes devices. */
async function checkDefinitions(
  { promises, sources }: PolicyLoad,
  { config, agent }: HostConfig,
): Promise<readonly Diagnostic[]> {
  const hasDevices = ({ resources: { spec, diskMb, baseline }, ...promise }: EnvironmentPromise) =>
    (spec ?? diskMb ?? baseline) !== undefined || "devices" in promise;
  if (!promises.some(hasDevices)) return [];
  const { diskHostFor } = await import("@berth/host-policy/disk-host");
  const { identityFindings } = await import("@berth/host-policy/identity-findings");
  const { storageFindings } = await import("@berth/host-policy/storage-findings");
  const isMember = fleetPresence(config.stateDir) !== "absent";
  const disks = await diskHostFor(promises, config);
  return [...identityFindings(promises, disks, sources), ...storageFindings(promises, agent, isMember, disks, sources)];
}

async function checkFleetRules(
  { promises }: PolicyLoad,
  { config, agent }: HostConfig,
): Promise<readonly Diagnostic[]> {
  if (fleetPresence(config.stateDir) === "absent") return [];
  const [{ fleetFindings }, { guestRule }] = await Promise.all([
    import("@berth/fleet/membership/fleet-findings"),
    import("@berth/host-policy/promised-guests"),
  ]);
  const rules = promises.flatMap((promise) => (promise.kind === "guest" ? guestRule(promise, agent).findings : []));
  return [...rules, ...fleetFindings(promises, config)];
}
