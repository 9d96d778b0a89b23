import { basename } from "node:path";
import type { GuestPromise } from "@berth/model";
import { compareGuest, defaultPlannerSettings, statedTags, statedText, volumePath } from "@berth/planner";
import type { PromisedDisks } from "@berth/records/ports";
import type { StateRecord } from "@berth/records/state-record";
import { disksOf } from "@berth/records/written-disks";

/** Asks the planner which disks a start would use if it applied the promise to the recorded definition. */
export function plannedDisks(promise: GuestPromise, { uuid, xml, policy }: StateRecord) {
  const applied = policy && { applied: xml, ...policy };
  const texts = { inactive: xml, active: undefined, redacted: false, applied, reading: undefined };
  const compared = promise.action.policy === "fix" ? compareGuest(promise, { uuid }, texts, undefined) : undefined;
  return disksOf((compared?.ok && compared.mergedXml) || xml);
}

export function promisedDisks(promise: GuestPromise, record: StateRecord): PromisedDisks {
  const built = volumePath(promise, defaultPlannerSettings);
  return {
    now: { places: statedDisks(statedText(promise)).places, builtFile: built && basename(built) },
    before: record.policy && statedDisks(record.policy.stated),
    // Only a few callers need the planner's comparison, which is slow.
    get planned() {
      return plannedDisks(promise, record).map(({ source }) => source.place);
    },
  };
}

/** The applied text omits `env_disk`, so a first disk that no tag names counts as built. */
function statedDisks(stated: string): NonNullable<PromisedDisks["before"]> {
  const tags = statedTags(stated);
  const disks = disksOf(tags === undefined ? stated : `<domain><devices>${tags.join("")}</devices></domain>`);
  return {
    places: disks.map(({ source }) => source.place),
    isBuilt: tags !== undefined && disks.every(({ target }) => target !== "vda"),
  };
}
