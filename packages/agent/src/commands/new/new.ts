/** Adds a guest. Its disk exists before policy promises it. */

import { cacheTag, diskFileTag, idTag, tagValues } from "@berth/policy";
import * as z from "zod";
import type { NewGuest } from "../../converge/new-guest-schema.ts";
import { withId } from "../../jobs/policy-edits/identity-edits.ts";
import { hasQuorum, refusal } from "../../operations/host-checks.ts";
import { writesIds } from "../../operations/member-checks.ts";
import {
  type CheckContext,
  type CheckedCommand,
  commandRow,
  type PlanContext,
  type PlannedCommand,
  planTask,
} from "../guest-command.ts";
import { cacheOfFile, withDiskCache } from "../shared/disk-cache.ts";
import { checkImage } from "../shared/image-checks.ts";
import { avoidKeptDisks, guestHosts, RemoteGuest, refuseExisting } from "../shared/remote-guest.ts";
import { poolHost } from "../volumes/pools.ts";
import { checkOnHosts, newGuestNotes, parseDevices } from "./new-guest-checks.ts";
import { completeGuest, type NewGuestRequest, newGuestRequest } from "./new-guest-request.ts";

export const newGuest = commandRow({
  summary:
    "Creates a guest from a cloud image, or with an empty disk. Without `network` or `bridge` it has no interface.",
  request: z.strictObject({
    kind: z.literal("new"),
    definition: newGuestRequest,
    if_absent: z.boolean().optional().describe("Changes nothing if policy promises a guest of this name."),
  }),
  right: "policy",
  text: ({ definition }) => `new ${definition.name}`,
  guests: ({ definition }) => [definition.name],
  steps: () => ["new-disk", "policy"],
  async check({ definition, if_absent: ifAbsent }, context): Promise<CheckedCommand<NewGuest | undefined>> {
    const isPresent =
      ifAbsent &&
      (await context.fleet.guests()).some(
        ({ name, promised }) => name === definition.name && (promised ?? "delete") !== "delete",
      );
    return isPresent
      ? { command: undefined, sentences: [`${definition.name} exists, and stays as it is.`] }
      : check(definition, context);
  },
  plan: async (guest, context) => (guest ? plan(guest, context) : { sentences: [], steps: [{ kind: "policy" }] }),
});

async function check(request: NewGuestRequest, { fleet, id, preview, readConfig }: CheckContext) {
  const { name, pool, image: path } = request;
  parseDevices(request);
  const provisional = completeGuest(request, id, 0);
  // A name that is taken explains more than its disk, which exists too.
  await preview({ kind: "new", guest: provisional });
  await refuseExisting(name, fleet);
  const tag = writesIds(await fleet.rollout()) ? id : undefined;
  const { notes: kept, diskFile } = await avoidKeptDisks(provisional, tag, fleet);
  const host = pool === undefined ? undefined : await poolHost(pool, fleet);
  const use = pool === undefined ? "base" : "copy";
  const checked =
    path === undefined ? undefined : await checkImage({ path, use }, { name, fleet, ...(host && { host }) });
  const complete = completeGuest(request, id, checked?.image?.bytes ?? 0);
  const tags = withId([...(complete.tags ?? []), ...(diskFile ? [`${diskFileTag}=${diskFile}`] : [])], tag);
  const guest = { ...complete, ...((tags.length > 0 || complete.tags) && { tags: [...tags] }) };
  const warnings = [...kept, ...(checked?.warnings ?? []), ...(await checkOnHosts(guest, fleet))];
  return { command: guest, sentences: [...warnings, ...newGuestNotes(guest, await readConfig())] };
}

async function plan(guest: NewGuest, { fleet, id }: PlanContext): Promise<PlannedCommand> {
  const [[file], [guestId]] = [tagValues(guest.tags ?? [], diskFileTag), tagValues(guest.tags ?? [], idTag)];
  const task = { kind: "new-disk", bytes: guest.diskMib * 1024 ** 2, image: guest.image, file, guestId } as const;
  if (guest.pool !== undefined) {
    const host = await poolHost(guest.pool, fleet);
    const { plan, step } = await planTask(new RemoteGuest(guest.name, host, fleet), { ...task, pool: guest.pool, id });
    if (plan.needsUefi && !guest.uefi) throw refusal(`${guest.image} boots only with UEFI`, "Add --uefi.");
    const devices = [await withDiskCache(plan.xml ?? "", fleet), ...(guest.devices ?? [])];
    const edit = { kind: "new", guest: { ...guest, devices } } as const;
    return { host, sentences: plan.sentences, steps: [step, { kind: "policy", edit }] };
  }
  const snapshot = await fleet.snapshot();
  const { self, jobs } = snapshot;
  // Work on storage needs a quorum. Otherwise the first start creates the disk, as it also does in a local `volume_dir`.
  const canCreate = jobs !== undefined && hasQuorum(snapshot) && (await guestHosts(fleet)).up.includes(self);
  const disk = canCreate ? await planTask(new RemoteGuest(guest.name, self, fleet), task) : undefined;
  const [path] = disk?.plan.paths ?? [];
  if (disk === undefined || path === undefined)
    return { host: self, sentences: [], steps: [{ kind: "policy", edit: { kind: "new", guest } }] };
  // A release that does not know the tag ignores it, and builds the disk with the default.
  const cache = await cacheOfFile(path, fleet, guest.image);
  const tagged = cache === undefined ? guest : { ...guest, tags: [...new Set(guest.tags).add(`${cacheTag}=${cache}`)] };
  return { host: self, sentences: [], steps: [disk.step, { kind: "policy", edit: { kind: "new", guest: tagged } }] };
}
