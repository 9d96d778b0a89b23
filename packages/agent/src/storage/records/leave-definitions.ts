/**
 * Prepares the definitions of a host that leaves its fleet. A former member has no hook that refuses a start, so it
 * keeps no definition that opens the fleet's disks. The last host, in turn, defines the guests that the others gave up.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { isRecordCurrent, versionHost } from "@berth/claims";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import { HypervisorConnections } from "@berth/drivers/hypervisor-connections";
import { definitionsPath } from "@berth/fleet/store/definitions-path";
import { canInstall, hasOriginal } from "@berth/records/start/firmware";
import { isComplete, type StoredRecord, storageOf } from "@berth/records/state-record";
import { reasonOf } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { diskHost } from "@berth/storage";
import { AppliedDefinitions } from "../../guests/definitions/applied-definitions.ts";
import { definitionIn } from "../../guests/definitions/definition-in.ts";
import { inspectFirmware, installFirmware } from "./firmware-state.ts";
import { installHistory, saveCopies, undefineWithCopy } from "./guest-metadata.ts";
import { StateRecordStore } from "./state-record-store.ts";

/**
 * Undefines the inactive guests that another host has run since, or that the fleet can start from shared storage.
 * @param isRemoved false if the fleet may be dissolving, so that a guest's last host must keep it
 * @returns their names
 * @throws AgentError if the hypervisor does not respond
 */
export async function removeFleetDefinitions(
  config: BerthConfig,
  self: string,
  isRemoved: boolean,
): Promise<readonly string[]> {
  const superseded = storedRecords(config).flatMap((record) => {
    if (storageOf(record).length === 0) return [];
    return record.host !== versionHost(self) || (isRemoved && isUsableElsewhere(record)) ? record : [];
  });
  const connections = new HypervisorConnections({ config });
  const removed: string[] = [];
  try {
    for (const record of superseded) {
      const hypervisor = await hypervisorOf(record, connections);
      for (const domain of identitiesOf(record))
        if (await undefineWithCopy(hypervisor, domain, config.stateDir)) removed.push(domain.name);
    }
  } finally {
    await connections.close();
  }
  return removed;
}

export function storedRecords(config: BerthConfig): readonly StoredRecord[] {
  if (!existsSync(definitionsPath(config.stateDir))) return [];
  const store = new StateRecordStore(config);
  return store.guests.flatMap((guest) => store.get(guest) ?? []);
}

export interface RecordedDefinition {
  readonly guest: string;
  readonly isDefined: boolean;
  /** A sentence for the operator. */
  readonly note: string;
}

/**
 * Defines each guest whose newest state this host has only as a record, with its firmware state and snapshots. If that
 * is impossible, the definition and firmware state are saved as files instead.
 */
export async function defineRecordedGuests(config: BerthConfig, self: string): Promise<readonly RecordedDefinition[]> {
  const records = storedRecords(config);
  const connections = new HypervisorConnections({ config });
  const results: RecordedDefinition[] = [];
  try {
    for (const record of records) {
      const { guest, host, extension } = record;
      const isFormer = extension?.off === "removed" || extension?.off === "deleted";
      if (record.applied || isFormer || records.some((other) => isLaterName(other, record))) continue;
      const problem = isUsableElsewhere(record)
        ? await define(record, connections, config.stateDir, self).catch(reasonOf)
        : `some of its data is only on ${host}`;
      const applied = new AppliedDefinitions(config);
      if (problem !== undefined) {
        // libvirt would start an earlier definition from outdated data.
        const hypervisor = await hypervisorOf(record, connections);
        for (const domain of identitiesOf(record)) await undefineWithCopy(hypervisor, domain, config.stateDir);
      } else if (record.policy === undefined) applied.forget(record.uuid);
      else applied.put(record.uuid, { applied: record.xml, ...record.policy });
      const note =
        problem === undefined
          ? `${guest} is now defined here, as ${host} last recorded it.`
          : `warning: ${guest} was not defined here: ${problem}. Its last state is in ${await save(record, config.stateDir)}, until a purge of Berth.`;
      results.push({ guest, isDefined: problem === undefined, note });
    }
  } finally {
    await connections.close();
  }
  return results;
}

/** Returns why the guest was left as it is, or undefined if it was defined. */
async function define(record: StoredRecord, connections: HypervisorConnections, stateDir: string, self: string) {
  const { guest, uuid, xml, firmware, extension } = record;
  const hypervisor = await hypervisorOf(record, connections);
  const results = await hypervisor.domainXml([guest], "active", { fresh: new Set([guest]) });
  if (/^<domain\b[^>]*\sid=/.test(definitionIn(results, guest) ?? "")) return "a domain of that name is running";
  for (const former of identitiesOf(record))
    if (former.name !== guest || former.uuid !== uuid) await undefineWithCopy(hypervisor, former, stateDir);
  const found = await inspectFirmware(firmware, diskHost(), self);
  const missing = firmware.filter((each, index) => !hasOriginal(each, found[index]));
  const lost = missing.find((each) => !canInstall(each, found[firmware.indexOf(each)]));
  if (lost !== undefined) return `${lost.path} cannot be restored`;
  // This fails if another guest has the name, whose firmware state must not be replaced.
  await hypervisor.perform({ kind: "define-domain", domain: guest, xml, tag: "next boot", reason: "the fleet ends" });
  for (const each of missing) await installFirmware(each);
  if (extension?.history) await installHistory(hypervisor, guest, extension.history.packed, "replace", stateDir);
  return undefined;
}

async function save({ uuid, xml, firmware }: StoredRecord, stateDir: string): Promise<string> {
  const directory = await saveCopies(stateDir, uuid, [["recorded-domain", xml]]);
  for (const each of firmware) if (each.files) await installFirmware({ ...each, path: join(directory, each.kind) });
  return directory;
}

function isUsableElsewhere(record: StoredRecord): boolean {
  return record.extension?.off !== "removed" && isComplete(record) && storageOf(record).every(({ shared }) => shared);
}

function isLaterName(later: StoredRecord, earlier: StoredRecord): boolean {
  const isRenamed = later.uuid === earlier.uuid && later.extension?.formerNames?.includes(earlier.guest) === true;
  return isRenamed && later.guest !== earlier.guest && isRecordCurrent(later, earlier);
}

function identitiesOf({ guest, uuid, extension }: StoredRecord) {
  const uuids = [uuid, ...(extension?.formerUuids ?? [])];
  return [guest, ...(extension?.formerNames ?? [])].flatMap((name) => uuids.map((each) => ({ name, uuid: each })));
}

export function typeOfRecord({ xml }: StoredRecord): "xen" | "zone" | "kvm" {
  return /^<domain type=.xen/.test(xml) ? "xen" : /^<domain type=.lxc/.test(xml) ? "zone" : "kvm";
}

function hypervisorOf(record: StoredRecord, connections: HypervisorConnections): Promise<Hypervisor> {
  return connections.get(connections.uriOf(typeOfRecord(record)));
}

export { drbdLeaveWarning } from "@berth/storage";
