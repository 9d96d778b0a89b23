import type { GuestId, Mode, PromisedGuest } from "@berth/claims";
import type { PolicyInForce } from "@berth/host-policy/policy-in-force";
import { type GuestPromise, isManagedType } from "@berth/model";
import { canBeBuilt } from "@berth/planner";
import type { VolumeResolver } from "@berth/storage";

/** The current policy and the values derived from it. Only the policy service writes this state. */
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
  /** Resolves volumes against the most recently read storage pools. */
  resolveVolume: VolumeResolver | undefined;

  modeOf(guest: GuestId): Mode | undefined {
    return this.guests.get(guest)?.mode;
  }

  /** Whether the promise lacks a definition, so that only a state record can define the guest on another host. */
  needsDefinition(guest: GuestId): boolean {
    const promise = this.promises.get(guest);
    return (
      promise !== undefined && promise.resources.spec === undefined && !this.isManaged(guest) && !canBeBuilt(promise)
    );
  }

  isManaged(guest: GuestId): boolean {
    return isManagedType(this.promises.get(guest)?.type ?? "");
  }
}

export type CurrentPolicy = Readonly<PolicyState>;
