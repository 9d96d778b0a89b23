/** Decides whose a volume is, and what follows when its storage does not remove it. */
import { attempt, type Task } from "../../task.ts";

/** Sent in API responses, so its values are fixed. */
export type VolumeOwner = "this-fleet" | "other-fleet" | "unknown";

export interface OwnerPorts {
  /** The fleets that the volume itself states. One of release 0.4.0 states none. */
  marks(): Task<readonly string[]>;
  /** Whether this fleet's records, policies or jobs name the volume. */
  isInHistory(): Task<boolean>;
}

/** A mark outranks the history, because a fleet can borrow another's volume or copy its policy. */
export function* volumeOwner(ports: OwnerPorts, fleet: string): Task<VolumeOwner> {
  const marks = yield* ports.marks();
  if (marks.some((mark) => mark !== fleet)) return "other-fleet";
  return marks.length > 0 || (yield* ports.isInHistory()) ? "this-fleet" : "unknown";
}

/** Whether this fleet marks a volume of release 0.4.0 as its own. A name proves nothing, and a mark is never replaced. */
export function* isAdoptable(ports: OwnerPorts): Task<boolean> {
  return (yield* ports.marks()).length === 0 && (yield* ports.isInHistory());
}

/** Says why `pool delete-volume` keeps a volume of this owner. */
export function ownerObstacle(owner: VolumeOwner, acceptsUnknown: boolean): string | undefined {
  if (owner === "other-fleet")
    return "it belongs to another fleet; delete it there, or with the tools of its storage if that fleet is gone";
  if (owner === "this-fleet" || acceptsUnknown) return undefined;
  return "nothing shows which fleet it belongs to; if no other fleet needs it, add --unknown-owner";
}

export interface RemovalPorts {
  remove(): Task;
  /** Whether data is left that could still be used. Fails if the storage cannot be reached. */
  isIntact(): Task<boolean>;
}

/**
 * Returns the storage's refusal, which must end the job: a later attempt would succeed as soon as the data's user
 * stops. A removal that has destroyed the data already, or whose outcome is unknown, fails and is repeated.
 */
export function* removeOrRefusal(ports: RemovalPorts): Task<string | undefined> {
  const outcome = yield* attempt(ports.remove());
  if (outcome.ok) return undefined;
  const { error } = outcome;
  if (!(yield* ports.isIntact())) throw error;
  return `the storage has refused the deletion (${error instanceof Error ? error.message : error})`;
}
