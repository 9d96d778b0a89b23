import { existsSync } from "node:fs";
import { diskHostFor } from "@berth/host-policy/disk-host";
import { identityFindings } from "@berth/host-policy/identity-findings";
import { loadPolicy } from "@berth/host-policy/policy-load";
import { withFollowedPolicy } from "@berth/host-policy/rollout/followed-policy";
import { storageFindings } from "@berth/host-policy/storage-findings";
import { type Diagnostic, hypervisorOf, operands, shellWord } from "@berth/model";
import { typesToQuery } from "@berth/runtime/config/berth-config";
import { BerthHost } from "../converge/converge.ts";
import { storageHostOf } from "../storage/storage-host.ts";
import { type CheckedHost, type CheckResult, type HostCheck, ok, warning } from "./host-check.ts";
import { protectionOf, storageOf } from "./protection.ts";
import { recordedDefinitions, storageAdvice } from "./storage-advice.ts";

async function hypervisors({ config, isMember }: CheckedHost): Promise<readonly CheckResult[]> {
  await using host = new BerthHost({ config });
  const observations = await host.observations(typesToQuery(config));
  return observations.map((observed): CheckResult => {
    const { type, uri = "" } = observed;
    if ("observation" in observed) {
      const { domains } = observed.observation;
      return { health: "ok", text: `${type}: ${uri} responds, guests: ${domains.length}` };
    }
    const remedy = observed.error.remedy ?? `check the connection with \`virsh -c ${shellWord(uri)} list\``;
    const text = `${type}: ${observed.error.message}`;
    return { health: "error", text, remedy: isMember ? remedy : `${remedy}; on a future witness, ignore this` };
  });
}

async function policy(host: CheckedHost): Promise<readonly CheckResult[]> {
  const { agent, isMember } = host;
  const config = withFollowedPolicy(host.config);
  const { policyPath } = config;
  if (!existsSync(policyPath))
    return warning(
      `${policyPath} does not exist: no guests are managed`,
      "`berth import --all` generates a policy from this host's guests",
    );
  const load = await loadPolicy({ files: [policyPath], config, classes: [] });
  const { promises, sources } = load;
  const recordedXml = recordedDefinitions(config.stateDir);
  const disks = await diskHostFor(promises, config, recordedXml);
  const findings = [
    ...load.diagnostics,
    ...identityFindings(promises, disks, sources),
    ...storageFindings(promises, agent, isMember, disks, sources),
  ];
  const bad = findings.filter(({ severity }) => severity !== "info");
  const guests = promises.filter((promise) => promise.kind === "guest");
  const types = [...new Set(guests.map(({ type }) => hypervisorOf(type)))].join(", ");
  const fine = ok(`${policyPath}: guests: ${guests.length}${types === "" ? "" : ` (${types})`}`);
  const kept = guests.filter(({ state }) => state !== "delete");
  const advice = await storageAdvice(kept, disks, storageHostOf(config, host.memberName ?? host.hostname), {
    scsiReservations: agent.scsiReservations,
    recordedXml,
  });
  return [
    ...(bad.length === 0 ? fine : bad.map((finding) => resultOf(finding, policyPath))),
    ...storageOf(kept, disks).map((result) => ({ ...result, part: "storage" })),
    ...advice.map((result) => ({ ...result, part: "storage" })),
    ...protectionOf(kept, host, disks).map((result) => ({ ...result, part: "protection" })),
  ];
}

function resultOf({ severity, position, message, hint }: Diagnostic, policyPath: string): CheckResult {
  return {
    health: severity === "error" ? "error" : "warning",
    text: `${position.file}:${position.line}: ${message}`,
    remedy: hint ?? `\`berth check ${operands(policyPath)}\` shows the location`,
  };
}

export const guestChecks: readonly HostCheck[] = [
  { name: "hypervisor", run: hypervisors, forGuests: true },
  { name: "policy", run: policy, forGuests: true },
];
