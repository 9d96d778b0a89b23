import {
  describeSource,
  disksByTarget,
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
import { type InspectedDisk, runTool } from "@berth/storage";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import { AppliedDefinitions } from "../../guests/definitions/applied-definitions.ts";
import { definedXml } from "../../guests/definitions/next-definition.ts";
import { decodeRecord } from "../../storage/records/record-encoding.ts";
import { type DiskGuest, inspect, type PlannedTask, refusal, type TaskOf } from "../shared/task-context.ts";
import { SnapshotGuest } from "../snapshots/snapshot-guest.ts";
import type { Fetched } from "./fetched-firmware.ts";
import { replaceFirmwareFiles } from "./firmware-files.ts";
import { noteRestore } from "./restore-note.ts";
import { withPlannedDisks } from "./restored-definition.ts";
import { requireOwnFirmware } from "./restored-firmware.ts";
import { requireUntouchedCopy } from "./spare-copy.ts";
import { requireUndoable } from "./undo-restore.ts";

type Subject = Pick<DiskGuest, "deps" | "guest" | "jobId">;

type Use = TaskOf<"use-restored">;

export async function useRestored(subject: Subject, task: Use): Promise<PlannedTask> {
  const parse = parseXml(task.xml);
  if (!parse.ok) throw refusal("the job's definition of the guest is damaged");
  const fetched = await fetchState(subject, task, parse.root);
  const sentences: string[] = [];
  return {
    sentences: [],
    run: (control) =>
      SnapshotGuest.run({ ...subject, ...control }, (guest) =>
        taskOf(async () => void sentences.push(...(await switchGuest(guest, task, parse.root, fetched)))),
      ),
    results: () => sentences,
  };
}

/** A failure before the switch has begun takes the restore back, so that the guest runs on its old disks again. */
async function fetchState(subject: Subject, task: Use, definition: XmlElement): Promise<Fetched | undefined> {
  const [{ deps, jobId }, { source, series = "" }] = [subject, task];
  const hasBegun = deps.backups.openJobs().find(({ id }) => id === jobId)?.hasBegun !== false;
  try {
    await requireOwnFirmware(subject, definitionNow(subject, task, definition), task.mode);
    const fetched = task.keepsFirmware ? undefined : await deps.backups.firmware.fetch(jobId, source);
    if (!hasBegun && "job" in source && fetched?.former) await requireUndoable(subject, source, fetched.former);
    if (!hasBegun && task.isRefresh) await requireUntouchedCopy(subject, { uuid: source.uuid, series });
    return fetched;
  } catch (error) {
    throw task.mode !== "replace" || hasBegun ? error : new AgentError("REFUSED", reasonOf(error));
  }
}

/** Returns the disks that the job gives the guest. Those that it has filled have its id in their names. */
function givenDisks({ jobId }: Subject, { returning }: Use, planned: XmlElement) {
  return [...disksByTarget(planned)].filter(
    ([target, disk]) => returning?.includes(target) ?? describeSource(disk).includes(jobId.slice(0, 8)),
  );
}

/** A guest that is replaced keeps the hardware that it has now, and not that of the time of the plan. */
function definitionNow(subject: Subject, task: Use, planned: XmlElement): XmlElement {
  const record = task.mode === "replace" ? subject.deps.startCheck.recordOf(subject.guest) : undefined;
  const parse = parseXml(record?.uuid === uuidIn(task.xml) ? record.xml : "");
  const given = givenDisks(subject, task, planned).map(([, disk]) => describeSource(disk));
  const isRestored = (disk: XmlElement) => given.includes(describeSource(disk));
  return parse.ok ? withPlannedDisks(parse.root, planned, task, isRestored) : planned;
}

/** @param fetched undefined if the guest keeps its recorded firmware state */
async function switchGuest(
  subject: SnapshotGuest,
  task: Use,
  planned: XmlElement,
  fetched: Fetched | undefined,
): Promise<readonly string[]> {
  const { job } = subject;
  const { deps, guest, jobId } = job;
  const { home } = deps.recorder.machine;
  const targets = givenDisks(job, task, planned).map(([target]) => target);
  const restored = writtenDisks(planned).filter(({ target }) => targets.includes(target));
  const before = deps.records.get(guest);
  // The operator may have given the job's stop up, and started the guest on the restored state.
  if (before !== undefined && restored.some(({ source }) => hasRunOn(before, source.place))) return [];
  await subject.until(`${guest} is not off, or its promise has not arrived`, async () => {
    const isPromised = deps.backups.guest(guest) !== undefined;
    return isPromised && home.isOff(guest) && deps.ownership.mayRunOn(guest) === undefined;
  });
  const [held, definition] = [deps.records.get(guest), definitionNow(job, task, planned)];
  const states = fetched?.states ?? held?.firmware;
  const locations = firmwareLocations(definition);
  const found = await inspect(
    deps,
    locations.map(({ path }) => path),
  );
  const former = fetched?.former && decodeRecord(fetched.former.record);
  const lastRestore = await noteRestore(job, task, restored, held, former);
  job.check();
  await define(subject, { ...task, xml: writeXml(definition) }, held, former?.extension?.history?.packed);
  const sentences: string[] = [];
  for (const [index, location] of locations.entries()) {
    const { files } = states?.find((state) => state?.kind === location.kind) ?? {};
    // Newer state on shared storage is not in the record.
    if (task.keepsFirmware && (files === undefined || (found[index]?.status.is === "present" && held?.applied)))
      continue;
    job.check();
    const kept = await replaceFirmwareFiles(location, found[index] as InspectedDisk, files, jobId);
    if (kept !== undefined && task.isRefresh) await runTool(["rm", "-rf", kept]);
    else if (kept !== undefined)
      sentences.push(`${kept} on ${deps.home.self} has the former ${firmwareNames[location.kind]}.`);
  }
  job.check();
  const epochFloor = deps.rebuild.keeper.epochFloor(guest, "quorum") ?? 0;
  const { extension: { history } = {}, replicas } = former ?? {};
  await promiseOf(home.recordRestore(guest, epochFloor, task.guestId, { lastRestore, history, replicas }));
  // No claim names the record of a guest that is off, so another host could otherwise start it on its old disks.
  await subject.until("the other hosts have not got the guest's record", async () => {
    const record = deps.records.get(guest);
    return record !== undefined && deps.pools.records.hasSpread(guest, record);
  });
  return sentences;
}

async function define(subject: SnapshotGuest, task: Use, held: StoredRecord | undefined, history = "") {
  const { deps, guest } = subject.job;
  const [uuid, defined] = [uuidIn(task.xml), await definedXml(deps, guest)];
  const namesake = defined !== undefined && uuidIn(defined) !== uuid ? [{ name: guest, uuid: uuidIn(defined) }] : [];
  // A guest that has not started since a rename still has the domain of its former name, with the same UUID.
  const renamed = deps.startCheck.leftovers(guest).superseded.filter(({ name }) => name !== guest);
  for (const domain of [...namesake, ...renamed]) await deps.metadata.removeDefinition(domain);
  const hypervisor = await deps.hypervisors.of(guest);
  const reason = "job" in task.source ? "its restore is undone" : `it is restored from the backup ${task.source.name}`;
  await hypervisor.perform({ kind: "define-domain", domain: guest, xml: task.xml, tag: "next boot", reason });
  // Snapshots and checkpoints belong to their disks.
  await deps.metadata.installHistory(guest, history, "replace");
  const note = writeInline(leftDisksElement(task.left));
  if (task.left.length > 0) await promiseOf(subject.withImages((images) => images.setNote(leftDisksNote, note)));
  // Convergence then takes the new disks for an operator's change, and applies only later changes of the policy.
  const [definitions, policy] = [new AppliedDefinitions(deps.config), held?.uuid === uuid ? held.policy : undefined];
  if (task.mode === "replace" && held !== undefined && policy !== undefined)
    definitions.put(uuid, { stated: policy.stated, applied: policy.applied ?? held.xml });
  else definitions.forget(uuid);
}
