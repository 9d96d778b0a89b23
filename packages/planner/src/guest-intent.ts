/**
 * What a guest's promise comes to on this host, before anything is known of the guest itself.
 *
 * A promise names a state, and a class of hosts. Where the class holds and the host owns the guest, the promise is what
 * it says. Elsewhere `create` and `running` turn into "not here": down, or suspended. `suspended`, `down` and `delete`
 * apply wherever the promise is evaluated; but a paused copy is only ever started where the guest may run. Where the class
 * holds and no host is known to own the guest yet, it is left as it is: to start it could make two of it, and to stop it
 * could stop the only one. A guest in a cloud is the same one from every host, so only a host that may run it touches it at all.
 */
import { type GuestPromise, isManagedType, type Ownership } from "@berth/model";
import { defaultPlannerSettings, type Goal, type OwnershipMap, type PlannerSettings } from "./plan-types.ts";

/** What is to be done with a guest here. */
export interface GuestIntent {
  readonly promise: GuestPromise;
  readonly goal: Extract<Goal, "running" | "suspended" | "down" | "deleted" | "unchanged">;
  /** Whether this host may start or resume the guest. */
  readonly mayRun: boolean;
  /** Peers exist: the guest starts paused, and memory saved earlier may be older than its disk. */
  readonly hasPeers: boolean;
  /** Claimed before, here or elsewhere: what it once wrote lies on a disk that is there already. */
  readonly mayHaveRun: boolean;
  /** One clause: the goal, and why it is not what the promise says where it is not. */
  readonly here: string;
}

/** Ownership of a guest of which nothing was said. */
const unknownOwnership: Ownership = { kind: "elsewhere", reason: "its owner is unknown" };

/** What the promise comes to here, by class and ownership alone. */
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

/** Whether the promise says anything of what the guest is made of. */
export function describesGuest(promise: GuestPromise): boolean {
  const { spec, cpus, memoryKib, diskMb, baseline } = promise.resources;
  return [spec, cpus, memoryKib, diskMb, baseline, promise.interface, promise.login].some((part) => part !== undefined);
}

/**
 * Whether a guest that is absent can be built from the promise's resources. `create` asks for a guest, so anything stated
 * will do. `running` and `suspended` speak of a guest that is there; only a stated amount of memory, of which there is no
 * natural default, shows that the promise means to describe one.
 */
export function canBeBuilt(promise: GuestPromise): boolean {
  if (promise.resources.spec !== undefined) return false;
  return promise.state === "create" ? describesGuest(promise) : promise.resources.memoryKib !== undefined;
}

/** Whether the definition is compared with the promise: where the guest may run, and there is something to compare. */
export function comparesDefinition(intent: GuestIntent): boolean {
  return intent.mayRun && intent.goal !== "deleted" && describesGuest(intent.promise);
}

/** Absolute path at which a new guest's image for cloud-init is looked for. */
export function seedPath(promise: GuestPromise, settings: PlannerSettings): string {
  return `${settings.volumeFolder}/${promise.name}.seed.iso`;
}

/** Absolute path of the disk that `env_disk` and `env_baseline` speak of; `undefined` where neither is stated. */
export function volumePath(promise: GuestPromise, settings: PlannerSettings): string | undefined {
  const { diskMb, baseline, spec } = promise.resources;
  if (spec !== undefined || (diskMb === undefined && baseline === undefined)) return undefined;
  const { name, type } = promise;
  if (type === "esx") return `[${settings.datastore}] ${name}/${name}.vmdk`;
  return `${settings.volumeFolder}/${name}.qcow2`;
}

export function withDefaultVolumeDirectory(settings: PlannerSettings): PlannerSettings {
  const { volumeFolder } = defaultPlannerSettings;
  return settings.volumeFolder === volumeFolder ? settings : { ...settings, volumeFolder };
}
