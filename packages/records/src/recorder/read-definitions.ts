import { formerNameIn, type GuestId, isRecordCurrent, type StateVersion, versionHost } from "@berth/claims";
import { type MeaningPorts, meantRecord } from "../identity/promise-meaning.ts";
import { hasRequiredRecord } from "../identity/required-record.ts";
import { isPredecessor, type StateRecord } from "../state-record.ts";
import { all, attempt, type Task, unwrap } from "../task.ts";
import { uuidIn } from "../written-disks.ts";
import type { Definitions } from "./describe.ts";
import type { HomePorts } from "./home-recorder.ts";
import type { RecordWriter } from "./record-writer.ts";

/**
 * `start`: the guest was started paused. `stop`: it is off. `end of run`: it is off, after it ran here under this
 * host's claim, so that the hypervisor has its newest state whatever the record says. `surrender`: it is frozen for
 * good, because its storage is lost.
 */
export type Occasion = "start" | "change" | "stop" | "end of run" | "surrender";

export interface OwnedDefinitions extends Definitions {
  readonly epoch: number;
  readonly isLive: boolean;
}

interface Dependencies {
  readonly ports: MeaningPorts & Pick<HomePorts, "guest" | "definition" | "hasMemory" | "isActive">;
  readonly writer: Pick<RecordWriter, "isSuperseded">;
  readonly gate: { awaitsEndOfRun(guest: GuestId): boolean };
}

/** Reads an owned guest's definitions from the hypervisor. Returns undefined if they may be older than the record. */
export function* readDefinitions(
  deps: Dependencies,
  guest: GuestId,
  occasion: Occasion,
): Task<OwnedDefinitions | undefined> {
  const { ports, writer, gate } = deps;
  const view = ports.guest(guest);
  if (view?.owned !== true) return undefined;
  const isStart = occasion === "start";
  const isLive = isStart || (occasion === "change" && isGuestLive(ports, guest));
  const held = ports.records.get(guest);
  // Use only this host's own epoch. A fenced owner's record under its successor's could outrank the successor's.
  const epoch = view.claim?.owner === ports.self ? view.claim.epoch : 0;
  const isOwn = held?.host === versionHost(ports.self);
  if (!isStart && writer.isSuperseded(guest, epoch)) return undefined;
  if (!isLive) {
    const isSettled = isOwn && held.applied && isRequired(ports, held, view.record?.version);
    // A restarted agent may have lost its last record. Any record of its own under this claim shows that the guest
    // ran here, even one that a peer has sent back, unless it only marks a replica, or gives the guest its name, before the start.
    const ranHere = isOwn && held.epoch === epoch && !isCopy(held) && (held.applied || held.replicas === undefined);
    const hasRun = occasion === "end of run" || (occasion === "stop" && ranHere);
    if (!isSettled && !hasRun) return undefined;
    // The name's next guest is recorded at its start. Until then, its paths have the earlier guest's firmware state.
    if (!hasRun && held?.extension?.off !== undefined && meantRecord(ports, guest) === undefined) return undefined;
    // Use the recorded definition, because neither the frozen process nor its lost disks would respond.
    if (isSettled && occasion === "surrender") return { epoch, isLive, inactive: held.xml, active: undefined };
    const read = yield* attempt(ports.definition(guest, "inactive"));
    // The last firmware state is worth recording even if the hypervisor has stopped responding.
    const inactive = !read.ok && isSettled && occasion !== "change" ? held.xml : unwrap(read);
    if (inactive === undefined || (!hasRun && isPredecessor(held, uuidIn(inactive)))) return undefined;
    // A change that was queued while the guest ran is recorded before its stop.
    const hasRunSince = hasRun || gate.awaitsEndOfRun(guest);
    return { epoch, isLive, inactive, active: isSettled ? undefined : inactive, hasRunSince };
  }
  const [inactive, active] = yield* all([ports.definition(guest, "inactive"), ports.definition(guest, "active")]);
  // For a domain that has just stopped, libvirt returns the inactive definition, which has no `id`.
  const running = /^<domain\b[^>]*\sid=/.test(active ?? "") ? active : undefined;
  if (running === undefined && !isOwn && ports.hasMemory(guest)) return undefined;
  return inactive === undefined ? undefined : { epoch, isLive, inactive, active: running, hasRunSince: true };
}

function isCopy({ extension }: StateRecord): boolean {
  return extension?.renamedFrom !== undefined || extension?.isReturning === true;
}

/** A new version replaces the one in the register, which after a rename may be all that names the guest's record. */
function isRequired(ports: MeaningPorts, held: StateRecord, required: StateVersion | undefined): boolean {
  if (!isRecordCurrent(held, required)) return false;
  if (formerNameIn(required) === undefined) return true;
  return meantRecord(ports, held.guest) !== undefined && hasRequiredRecord(ports, held.guest, required);
}

/** Whether the guest's process here is current. A paused one in phase `starting` may be stale and soon destroyed. */
export function isGuestLive(ports: Dependencies["ports"], guest: GuestId): boolean {
  const phase = ports.isActive(guest) ? ports.guest(guest)?.phase : undefined;
  return phase !== undefined && !["starting", "isolated", "unknown"].includes(phase);
}
