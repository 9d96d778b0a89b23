/** Generates policy for existing guests, then verifies with a dry run that the policy would change nothing. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  attributeOf,
  childNamed,
  childrenNamed,
  domainTypesOf,
  parseXml,
  portableNetwork,
  writeXml,
} from "@berth/domain-xml";
import { isActive, type ObservedDomain, type ObservedNetwork, operands, redact, whyUnknown } from "@berth/model";
import { describeStep } from "@berth/planner";
import { canonify } from "@berth/policy";
import { backupFileOf, backupFileRemedy, diskHost } from "@berth/storage";
import type { BerthHost, HostObservation } from "./converge.ts";
import { canBePromised, type Existing, importedPolicy } from "./imported-policy.ts";

export interface ImportRequest {
  readonly observations: readonly HostObservation[];
  readonly isWanted: (domain: ObservedDomain) => boolean;
  readonly hostname: string;
  /** The class of the hosts that may run the guests. @default the class of this host's name */
  readonly environmentHost?: string | undefined;
  /** If set, generates a bundle of this name to add to an existing policy, and not a complete policy. */
  readonly bundle?: string | undefined;
  /** Leaves the guests' definitions to libvirt. @default false */
  readonly placementOnly?: boolean | undefined;
}

export interface ImportedGuests {
  readonly existing: readonly Existing[];
  readonly policy: string;
  readonly notes: readonly string[];
}

export async function importGuests(host: BerthHost, request: ImportRequest): Promise<ImportedGuests> {
  const { observations, isWanted, hostname, bundle, placementOnly } = request;
  const found = await Promise.all(observations.map((observed) => readHypervisor(host, observed, isWanted)));
  const all = found.flatMap((one) => one.existing);
  const existing = all.filter(({ name }) => canBePromised(name));
  const environmentHost = request.environmentHost ?? canonify(hostname.split(".")[0] ?? hostname);
  const policy = importedPolicy({ existing, environmentHost, placementOnly });
  const secret = existing.filter(({ xml }) => !placementOnly && redact(xml) !== xml).map(({ name }) => name);
  const notes = [
    ...found.flatMap((one) => one.notes),
    ...all
      .filter(({ name }) => !canBePromised(name))
      .map(({ name }) => `${name} was skipped: policy takes its name for a variable. Rename it, and import again.`),
    ...(secret.length === 0
      ? []
      : [`The policy contains passwords of ${secret.join(", ")}: make it readable by root only.`]),
    ...(await changesOf(host, policy, environmentHost)),
  ];
  if (bundle === undefined) return { existing, policy, notes };
  const usage = `Add this file to the policy's \`inputs\`, and "${bundle}" to its \`bundlesequence\`.`;
  return {
    existing,
    policy: importedPolicy({ existing, environmentHost, bundle, placementOnly }),
    notes: [...notes, usage],
  };
}

type HypervisorImport = Pick<ImportedGuests, "existing" | "notes">;

export async function readHypervisor(
  host: Pick<BerthHost, "guestDefinitions" | "networkDefinitions">,
  observed: HostObservation,
  isWanted: ImportRequest["isWanted"],
): Promise<HypervisorImport> {
  const { type, uri } = observed;
  if (uri === undefined || !("observation" in observed)) return { existing: [], notes: [] };
  const wanted = observed.observation.domains.filter(isWanted).sort((a, b) => (a.name < b.name ? -1 : 1));
  const { domains = [], unknown = [] } = Object.groupBy(wanted, ({ state }) =>
    state === "unknown" ? state : "domains",
  );
  const guests = await host.guestDefinitions(uri, namesOf(domains));
  const onBackups = await guestsOnBackups(guests.texts);
  const texts = new Map([...guests.texts].filter(([name]) => !onBackups.has(name)));
  const used = new Set([...texts.values()].flatMap(networksIn));
  // A promised network is active and set to autostart, so importing any other network would change it.
  const needed = observed.observation.networks.filter(({ name }) => used.has(name));
  const kept = needed.filter(({ active, autostart }) => active && autostart);
  const networks = await host.networkDefinitions(uri, namesOf(kept));
  const refused = [...guests.refused, ...onBackups, ...networks.refused];
  return {
    existing: [
      ...[...networks.texts].map(([name, xml]) => ({
        name,
        xml: portableXml(xml),
        type: `${type}_net`,
        state: "create" as const,
      })),
      ...domains.flatMap(({ name, state }) => {
        const xml = texts.get(name);
        return xml === undefined ? [] : [{ name, xml, type: typeIn(xml) ?? type, state: stateOf(state) }];
      }),
    ],
    notes: [
      ...unknown.map((domain) => `${domain.name} was skipped because its state is unknown: ${whyUnknown(domain)}`),
      ...refused.map(([name, reason]) => `${name} was skipped: ${reason}`),
      ...needed.filter((network) => !kept.includes(network)).map(leftOutNote),
      ...[...(guests.redacted ?? [])].map(
        (name) => `${name}: the passwords of its displays and disks cannot be read; add them to the policy.`,
      ),
    ],
  };
}

/** Berth would never start such a guest again, and the retention would delete its file. Returns the reasons. */
async function guestsOnBackups(texts: ReadonlyMap<string, string>): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>();
  for (const [name, xml] of texts) {
    const parse = parseXml(xml);
    const file = parse.ok ? await backupFileOf(parse.root, diskHost()) : undefined;
    if (file !== undefined) found.set(name, `${file} belongs to a backup. ${backupFileRemedy}`);
  }
  return found;
}

/** One connection can serve several guest types, as the embedded hypervisor's does, so the XML decides. */
function typeIn(xml: string): string | undefined {
  const parse = parseXml(xml);
  const stated = (parse.ok && attributeOf(parse.root, "type")) || "";
  return Object.entries(domainTypesOf).find(([, accepted]) => accepted.includes(stated))?.[0];
}

function portableXml(network: string): string {
  const parse = parseXml(network);
  return parse.ok ? writeXml(portableNetwork(parse.root)) : network;
}

function leftOutNote({ name, active, persistent }: ObservedNetwork): string {
  const commands = [
    ...(persistent ? [] : [`virsh net-dumpxml ${operands(name)} | virsh net-define /dev/stdin`]),
    ...(active ? [] : [`virsh net-start ${operands(name)}`]),
    `virsh net-autostart ${operands(name)}`,
  ];
  const why = active ? "is not set to autostart" : "is inactive";
  return `Network ${name} was skipped because it ${why}. Its guests cannot start on a host where it is inactive. To include it, run \`${commands.join("; ")}\` and import again.`;
}

function namesOf(all: readonly { readonly name: string }[]): readonly string[] {
  return all.map(({ name }) => name);
}

function stateOf(state: ObservedDomain["state"]): Existing["state"] {
  if (!isActive(state)) return "down";
  return state === "paused" || state === "pm-suspended" ? "suspended" : "create";
}

function networksIn(xml: string): readonly string[] {
  const parse = parseXml(xml);
  const devices = parse.ok ? childNamed(parse.root, "devices") : undefined;
  return (devices === undefined ? [] : childrenNamed(devices, "interface")).flatMap((one) => {
    const source = childNamed(one, "source");
    return (source === undefined ? undefined : attributeOf(source, "network")) ?? [];
  });
}

/** Describes what converging this policy would change. The list should be empty. */
async function changesOf(host: BerthHost, policy: string, environmentHost: string): Promise<readonly string[]> {
  const directory = await mkdtemp(join(tmpdir(), "berth-import-"));
  try {
    const file = join(directory, "imported.cf");
    await writeFile(file, policy, { mode: 0o600 });
    const classes = /^\w+$/.test(environmentHost) ? [environmentHost] : [];
    const report = await host.converge({ files: [file], classes, dryRun: true });
    const faults = report.diagnostics.filter(({ severity }) => severity === "error");
    return [
      ...faults.map(({ message }) => `The policy has an error: ${message}`),
      ...report.promises.flatMap(({ name, outcome, reason, steps, pending }) => [
        ...(outcome === "failed" ? [`${name}: ${reason}`] : []),
        ...steps.map(({ step }) => `${name}: converging would ${describeStep(step)}`),
        ...pending.map(({ what, why }) => `${name}: ${what}; ${why}`),
      ]),
    ];
  } finally {
    await rm(directory, { recursive: true });
  }
}
