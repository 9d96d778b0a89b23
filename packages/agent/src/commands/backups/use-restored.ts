/**
 * The second part of a restore: it defines a guest that is off on its new disks, gives it its firmware state, and makes
 * this host its home. Every step can be repeated, on any host, and all that the guest had before is kept.
 */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import {
  describeSource,
  firmwareLocations,
  leftDisksElement,
  leftDisksNote,
  parseXml,
  writeInline,
  writeXml,
  writtenDisks,
  type XmlElement,
} from "@berth/domain-xml";
import { firmwareNames } from "@berth/records/start/firmware";
import { hasRunOn } from "@berth/records/start/outdated-copy";
import type { StoredRecord } from "@berth/records/state-record";
import { uuidIn } from "@berth/records/written-disks";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { InspectedDisk } from "@berth/storage";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import { AppliedDefinitions } from "../../guests/definitions/applied-definitions.ts";
import { definedXml } from "../../guests/definitions/next-definition.ts";
import { saveCopies } from "../../storage/records/guest-metadata.ts";
import { type DiskGuest, inspect, type PlannedTask, refusal, type TaskOf } from "../shared/task-context.ts";
import { SnapshotGuest } from "../snapshots/snapshot-guest.ts";
import type { FirmwareStates } from "./fetched-firmware.ts";
import { replaceFirmwareFiles } from "./firmware-files.ts";
import { withPlannedDisks } from "./restored-definition.ts";
import { requireOwnFirmware } from "./restored-firmware.ts";

type Subject = Pick<DiskGuest, "deps" | "guest" | "jobId">;

export async function useRestored(subject: Subject, task: TaskOf<"use-restored">): Promise<PlannedTask> {
  const parse = parseXml(task.xml);
  if (!parse.ok) throw refusal("the job's definition of the guest is damaged");
  const states = await fetchStates(subject, task, parse.root);
  const sentences: string[] = [];
  return {
    sentences: [],
    run: (control) =>
      SnapshotGuest.run({ ...subject, ...control }, (guest) =>
        taskOf(async () => void sentences.push(...(await switchGuest(guest, task, parse.root, states)))),
      ),
    results: () => sentences,
  };
}

/** A failure before the switch has begun takes the restore back, so that the guest runs on its old disks again. */
async function fetchStates(subject: Subject, task: TaskOf<"use-restored">, definition: XmlElement) {
  const { deps, jobId } = subject;
  try {
    await requireOwnFirmware(subject, definitionNow(subject, task, definition), task.mode);
    return task.keepsFirmware ? undefined : await deps.backups.firmware.fetch(jobId, task.source);
  } catch (error) {
    const hasBegun = deps.backups.openJobs().find(({ id }) => id === jobId)?.hasBegun !== false;
    throw task.mode !== "replace" || hasBegun ? error : new AgentError("REFUSED", reasonOf(error));
  }
}

/** A guest that is replaced keeps the hardware that it has now, and not that of the time of the plan. */
function definitionNow({ deps, guest, jobId }: Subject, task: TaskOf<"use-restored">, planned: XmlElement): XmlElement {
  const record = task.mode === "replace" ? deps.startCheck.recordOf(guest) : undefined;
  const parse = parseXml(record?.uuid === uuidIn(task.xml) ? record.xml : "");
  const isRestored = (disk: XmlElement) => describeSource(disk).includes(jobId.slice(0, 8));
  return parse.ok ? withPlannedDisks(parse.root, planned, task, isRestored) : planned;
}

/** @param fetched undefined if the guest keeps its recorded firmware state */
async function switchGuest(
  subject: SnapshotGuest,
  task: TaskOf<"use-restored">,
  planned: XmlElement,
  fetched: FirmwareStates | undefined,
): Promise<readonly string[]> {
  const { job } = subject;
  const { deps, guest } = job;
  const { home } = deps.recorder.machine;
  const held = deps.records.get(guest);
  const restored = writtenDisks(planned).filter(({ source }) => source.place.includes(job.jobId.slice(0, 8)));
  // The operator may have given the job's stop up, and started the guest on the restored state.
  if (held !== undefined && restored.some(({ source }) => hasRunOn(held, source.place))) return [];
  await subject.until(`${guest} is not off, or its promise has not arrived`, async () => {
    const isPromised = deps.backups.guest(guest) !== undefined;
    return isPromised && home.isOff(guest) && deps.ownership.mayRunOn(guest) === undefined;
  });
  const definition = definitionNow(job, task, planned);
  const states = fetched ?? held?.firmware;
  const locations = firmwareLocations(definition);
  const found = await inspect(
    deps,
    locations.map(({ path }) => path),
  );
  if (held !== undefined) await saveRecord(job, held);
  job.check();
  await define(subject, { ...task, xml: writeXml(definition) }, held);
  const sentences: string[] = [];
  for (const [index, location] of locations.entries()) {
    const { files } = states?.find((state) => state?.kind === location.kind) ?? {};
    // Newer state on shared storage is not in the record.
    if (task.keepsFirmware && (files === undefined || (found[index]?.status.is === "present" && held?.applied)))
      continue;
    job.check();
    const kept = await replaceFirmwareFiles(location, found[index] as InspectedDisk, files);
    if (kept !== undefined)
      sentences.push(`${kept} on ${deps.home.self} has the former ${firmwareNames[location.kind]}.`);
  }
  job.check();
  await promiseOf(home.recordRestore(guest, deps.rebuild.keeper.epochFloor(guest, "quorum") ?? 0, task.guestId));
  // No claim names the record of a guest that is off, so another host could otherwise start it on its old disks.
  await subject.until("the other hosts have not got the guest's record", async () => {
    const record = deps.records.get(guest);
    return record !== undefined && deps.pools.records.hasSpread(guest, record);
  });
  return sentences;
}

/** The record has the former definition and firmware state, even if the guest's last host is gone. */
async function saveRecord({ deps, jobId }: Subject, record: StoredRecord): Promise<void> {
  const path = join(await saveCopies(deps.config.stateDir, record.uuid, []), `record-before-${jobId.slice(0, 8)}.json`);
  await writeFile(path, JSON.stringify({ version: 1, record }), { mode: 0o600, flush: true, flag: "wx" }).catch(
    (error: NodeJS.ErrnoException) => {
      if (error.code !== "EEXIST") throw error;
    },
  );
}

async function define(subject: SnapshotGuest, task: TaskOf<"use-restored">, held: StoredRecord | undefined) {
  const { deps, guest } = subject.job;
  const [uuid, defined] = [uuidIn(task.xml), await definedXml(deps, guest)];
  if (defined !== undefined && uuidIn(defined) !== uuid)
    await deps.metadata.removeDefinition({ name: guest, uuid: uuidIn(defined) });
  const hypervisor = await deps.hypervisors.of(guest);
  const reason = `it is restored from the backup ${task.source.name}`;
  await hypervisor.perform({ kind: "define-domain", domain: guest, xml: task.xml, tag: "next boot", reason });
  // Snapshots and checkpoints belong to the old disks.
  await deps.metadata.installHistory(guest, "", "replace");
  const note = writeInline(leftDisksElement(task.left));
  if (task.left.length > 0) await promiseOf(subject.withImages((images) => images.setNote(leftDisksNote, note)));
  // Convergence then takes the new disks for an operator's change, and applies only later changes of the policy.
  const [definitions, policy] = [new AppliedDefinitions(deps.config), held?.uuid === uuid ? held.policy : undefined];
  if (task.mode === "replace" && held !== undefined && policy !== undefined)
    definitions.put(uuid, { stated: policy.stated, applied: policy.applied ?? held.xml });
  else definitions.forget(uuid);
}
