/**
 * Derives a guest's goal on this host from its promise, before anything is known about the guest itself.
 *
 * A promise names a state and a class of hosts. If the class is defined here and this host owns the guest, the goal is
 * the promised state. Otherwise `create` and `running` mean "not here": down, or suspended. `suspended`, `down` and
 * `delete` apply on every host, but a paused copy is started only where the guest may run. If the class is defined and
 * no owner is known yet, the guest is left unchanged: starting it could create a second copy, and stopping it could
 * stop the only one. A cloud guest is the same instance from every host, so only a host that may run it touches it.
 */
import { type GuestPromise, isManagedType, type Ownership } from "@berth/model";
import { defaultPlannerSettings, type Goal, type OwnershipMap, type PlannerSettings } from "./plan-types.ts";

export interface GuestIntent {
  readonly promise: GuestPromise;
  readonly goal: Extract<Goal, "running" | "suspended" | "down" | "deleted" | "unchanged">;
  readonly mayRun: boolean;
  /** Whether this host has peers. The guest then starts paused, and its saved memory may be older than its disk. */
  readonly hasPeers: boolean;
  /** Whether the guest was claimed before on any host, so that an existing disk may hold its data. */
  readonly mayHaveRun: boolean;
  /** A clause for output: the goal, and the reason if it differs from the promised state. */
  readonly here: string;
}

const unknownOwnership: Ownership = { kind: "elsewhere", reason: "its owner is unknown" };

export function guestIntent(promise: GuestPromise, ownership: OwnershipMap, settings: PlannerSettings): GuestIntent {
  const owned = ownership.get(promise.name) ?? unknownOwnership;
  const mayRun = promise.hostHolds && owned.kind !== "elsewhere";
  const mayHaveRun = owned.kind === "holds" && (owned.mayHaveData ?? owned.epoch > 1);
  const facts = { promise, mayRun, hasPeers: owned.kind !== "sole", mayHaveRun };
  if (!mayRun && isManagedType(promise.type)) {
    return { ...facts, goal: "unchanged", here: `unchanged, because ${whyNotHere(promise, owned)}` };
  }
  switch (promise.state) {
    case "delete":
      return { ...facts, goal: "deleted", here: "deleted" };
    case "down":
      return { ...facts, goal: "down", here: "down" };
    case "suspended":
      return { ...facts, goal: "suspended", here: suspendedHere(promise, owned, mayRun) };
    case "create":
    case "running": {
      if (mayRun) return { ...facts, goal: "running", here: "running" };
      if (promise.hostHolds && isUndecided(owned)) {
        return { ...facts, goal: "unchanged", here: `unchanged, because ${whyNotHere(promise, owned)}` };
      }
      const goal = settings.notOwnedState;
      return { ...facts, goal, here: `${goal}, because ${whyNotHere(promise, owned)}` };
    }
  }
}

function isUndecided(owned: Ownership): boolean {
  return owned.kind === "elsewhere" && owned.owner === undefined;
}

function suspendedHere(promise: GuestPromise, owned: Ownership, mayRun: boolean): string {
  return mayRun ? "suspended" : `suspended if it exists, because ${whyNotHere(promise, owned)}`;
}

function whyNotHere(promise: GuestPromise, owned: Ownership): string {
  if (!promise.hostHolds) return `class ${promise.hostClass} is not defined here`;
  if (owned.kind !== "elsewhere") return "it is owned here";
  return owned.owner === undefined ? owned.reason : `${owned.owner} owns it (${owned.reason})`;
}

function describesGuest(promise: GuestPromise): boolean {
  const { spec, cpus, memoryKib, diskMb, baseline } = promise.resources;
  return [spec, cpus, memoryKib, diskMb, baseline, promise.interface, promise.login].some((part) => part !== undefined);
}

/**
 * Whether an absent guest can be built from the promise's resources. `create` asks for a new guest, so any stated
 * resource suffices. `running` and `suspended` refer to an existing guest; only a stated memory size, which has no
 * natural default, shows that the promise is meant to define one.
 */
export function canBeBuilt(promise: GuestPromise): boolean {
  if (promise.resources.spec !== undefined) return false;
  return promise.state === "create" ? describesGuest(promise) : promise.resources.memoryKib !== undefined;
}

export function comparesDefinition(intent: GuestIntent): boolean {
  return intent.mayRun && intent.goal !== "deleted" && describesGuest(intent.promise);
}

export function seedPath(promise: GuestPromise, settings: PlannerSettings): string {
  return `${settings.volumeDirectory}/${promise.name}.seed.iso`;
}

/** Returns the path of the disk that `env_disk` and `env_baseline` describe, or `undefined` if neither is stated. */
export function volumePath(promise: GuestPromise, settings: PlannerSettings): string | undefined {
  const { diskMb, baseline, spec } = promise.resources;
  if (spec !== undefined || (diskMb === undefined && baseline === undefined)) return undefined;
  const { name, type } = promise;
  if (type === "esx") return `[${settings.datastore}] ${name}/${name}.vmdk`;
  return `${settings.volumeDirectory}/${promise.diskFile ?? `${name}.qcow2`}`;
}

export function withDefaultVolumeDirectory(settings: PlannerSettings): PlannerSettings {
  const { volumeDirectory } = defaultPlannerSettings;
  return settings.volumeDirectory === volumeDirectory ? settings : { ...settings, volumeDirectory };
}
