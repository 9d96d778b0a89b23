import type { GuestId, Mode, PromisedGuest } from "@berth/claims";
import { type GuestPromise, isManagedType } from "@berth/model";
import { canBeBuilt } from "@berth/planner";
import type { VolumeResolver } from "@berth/storage";
import type { PolicyInForce } from "./policy-in-force.ts";

/** Written by the policy service only. */
export class PolicyState {
  inForce: PolicyInForce = {
    generation: 0,
    digest: "",
    files: [],
    promises: [],
    guarded: [],
    classes: new Set(),
    diagnostics: [],
    bad: false,
  };
  /** The guest promises that apply on this host. */
  promises: ReadonlyMap<GuestId, GuestPromise> = new Map();
  /** Every guest that the policy names, wherever it may run, as last submitted to the protocol. */
  guests: ReadonlyMap<GuestId, PromisedGuest> = new Map();
  /** By the storage pools as last read. */
  resolveVolume: VolumeResolver | undefined;

  /** Undefined for a guest that the policy does not name. */
  modeOf(guest: GuestId): Mode | undefined {
    return this.guests.get(guest)?.mode;
  }

  /** The promise names the guest without saying what it is, so only a state record can define it on another host. */
  needsDefinition(guest: GuestId): boolean {
    const promise = this.promises.get(guest);
    return (
      promise !== undefined && promise.resources.spec === undefined && !this.isManaged(guest) && !canBeBuilt(promise)
    );
  }

  /** The guest runs in a cloud or in vSphere, not on a host of the fleet. */
  isManaged(guest: GuestId): boolean {
    return isManagedType(this.promises.get(guest)?.type ?? "");
  }
}

export type CurrentPolicy = Readonly<PolicyState>;
