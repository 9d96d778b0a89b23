/** Volumes of release 0.4.0 state no fleet, so only this host's copies of the fleet's state show which are its own. */

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { volumeName, volumeNameIn } from "@berth/domain-xml";
import { jobsPath } from "@berth/fleet/store/jobs-path";
import { fileTexts } from "@berth/host-policy/rollout/policy-bundle";
import { intactDocument, storedNumbers } from "@berth/host-policy/rollout/policy-history";
import type { StepKind } from "@berth/records/jobs/job";
import { mapInSlices } from "@berth/runtime/process/time-slices";
import * as z from "zod";
import { readJsonFile } from "../core/json-file.ts";
import type { StateRecordStore } from "../storage/records/state-record-store.ts";

const creatingSteps: readonly string[] = ["new-disk", "create-disk", "clone", "move-disk"] satisfies StepKind[];
const storedJob = z.object({ job: z.object({ id: z.string(), steps: z.array(z.object({ kind: z.string() })) }) });
const targetAndJob = /[^-]+-([\da-f]{8})(?:-moved)?$/;
const monitors = /^rbd:\/\/[^/]*\//;

/** Returns a function that says whether a record, a stored policy or a job names the volume at a disk's source. */
export async function readVolumeHistory(
  stateDir: string,
  records: Pick<StateRecordStore, "get" | "guests">,
): Promise<(place: string) => boolean> {
  const places = new Set<string>();
  // A volume that is named after another guest may be borrowed, for example as a template.
  const add = (sources: readonly string[], guests: readonly string[]) => {
    const stems = new Set(guests.map((guest) => volumeName(guest, "", "")));
    for (const source of sources)
      if (stems.has(volumeNameIn(source)?.replace(targetAndJob, "-") ?? "")) places.add(source.replace(monitors, ""));
  };
  await mapInSlices(
    records.guests.flatMap((guest) => records.get(guest) ?? []),
    // The definition also lists the disks that a move has left.
    ({ guest, disks, xml }) => add([...disks.flatMap(({ backing }) => backing), ...quotedValues(xml)], [guest]),
  );
  for (const number of storedNumbers(stateDir)) {
    const document = intactDocument(stateDir, number);
    for (const text of document ? (await fileTexts(document)).values() : []) {
      const values = text.includes("/berth-") ? quotedValues(Buffer.from(text, "latin1").toString()) : [];
      add(values, values);
    }
  }
  const creators = await creatingJobs(jobsPath(stateDir));
  return (place) => places.has(place) || creators.includes(targetAndJob.exec(volumeNameIn(place) ?? "")?.[1] ?? "");
}

/** Returns the part of each job's id that its volumes have in their names. */
async function creatingJobs(directory: string): Promise<readonly string[]> {
  const files = existsSync(directory) ? readdirSync(directory).filter((name) => name.endsWith(".json")) : [];
  const jobs = await mapInSlices(files, (name) => readJsonFile(join(directory, name), storedJob)?.job);
  return jobs.flatMap((job) => (job?.steps.some(({ kind }) => creatingSteps.includes(kind)) ? job.id.slice(0, 8) : []));
}

/** Returns each value once, because the definitions in a large policy repeat most of theirs. */
function quotedValues(text: string): readonly string[] {
  return [...new Set(text.split(/\\?["']/))];
}
