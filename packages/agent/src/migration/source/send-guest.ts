/** The steps of a live migration on the source host. */

import { setTimeout as delay } from "node:timers/promises";
import type { MigrationDriver, OutgoingMigration } from "@berth/drivers/migration-driver";
import { AgentError } from "@berth/runtime/agent-error";
import type { MoveTuning } from "@berth/runtime/config/move-settings";
import type { CallRequest } from "../calls.ts";
import { channelCount } from "../link/transport.ts";
import { readCheckpoints } from "./carry-checkpoints.ts";
import { type Departure, MustBoot, watchMs } from "./departure.ts";
import { Pace, stalledMs } from "./pace.ts";
import { type LiveWay, preflight } from "./preflight.ts";

/**
 * Delay before the local process is ended, so that the handover has the machine's resources while the guest is paused.
 */
const handOverMs = 100;

interface Orders {
  readonly tuning: MoveTuning;
  /**
   * Whether the operator allows a restart. If undefined, a guest that cannot migrate live is restarted where possible.
   */
  readonly boots: boolean | undefined;
  readonly pausedByHand: boolean;
}

/** Migrates a guest live. If this throws before the handover, the guest keeps running here, except in post-copy. */
export async function sendGuest(
  departure: Departure,
  mover: MigrationDriver,
  { tuning, boots, pausedByHand }: Orders,
): Promise<void> {
  const { parts, id, guest, to, signal } = departure;
  const way = await preflight(parts, mover, guest, to);
  if (way.how !== "live") {
    const Failure = way.how === "boot" && boots !== false ? MustBoot : AgentError;
    throw new Failure("OPERATION_INVALID", `${way.why}; to migrate it live, ${way.remedy}`);
  }
  const { definition, memoryBytes } = way.running;
  const terms = termsOf(departure, way, tuning);
  departure.show({ memory_bytes: memoryBytes, memory_left_bytes: memoryBytes, transport: way.transport.kind });
  await departure.noteDisks(way.copied);
  signal.throwIfAborted();
  const sending = await mover.begin(terms);
  const copiesAll = way.disks.every((disk) => disk.access === "read" || way.copied.includes(disk));
  const carryCheckpoints = await readCheckpoints(departure, mover, copiesAll && way.copied.length > 0);
  const offer = {
    id,
    guest,
    pausedByHand,
    terms,
    definition,
    disks: way.disks,
    xml: sending.xml,
    cookie: sending.cookie,
  };
  const { ticket, cookie, door, direct } = await parts.exchange.ask(to, "prepare", offer, signal);
  if ((direct === undefined) !== (terms.direct === undefined))
    throw new AgentError("OPERATION_FAILED", `${to} did not accept the ${way.transport.kind} transport: try again`);
  if (direct !== undefined) parts.links.direct.track(id, direct);
  // Closing the link fails a migration immediately, even one that hangs where libvirt cannot abort it.
  signal.addEventListener("abort", () => void parts.links.cut(id));
  await parts.links.dial(id, to, door, await mover.sockets());
  signal.throwIfAborted();
  const watch = new AbortController();
  const postCopyAfter = terms.postCopy ? tuning.postCopyAfter : undefined;
  void steer(departure, { mover, sending, postCopyAfter, maxPauseMs: terms.maxPauseMs }, watch.signal);
  const sent = await sending.send(cookie, direct).finally(() => watch.abort());
  try {
    const last = await parts.exchange.ask(to, "finish", { id, ...sent }, signal);
    await departure.handOver(ticket);
    await delay(handOverMs);
    await sending
      .confirm(sent.postCopy ? await landed(departure, mover, sending) : last.cookie)
      .catch(() => mover.destroy());
  } catch (error) {
    const goesOn = !sent.postCopy && !departure.hasLeft && (await departure.isLeased());
    await (goesOn ? sending.cancel() : mover.destroy());
    throw error;
  }
  await carryCheckpoints();
}

function termsOf(
  { parts, guest }: Departure,
  { disks, copied, transport }: LiveWay,
  tuning: MoveTuning,
): CallRequest<"prepare">["terms"] {
  const { bandwidth, maxPauseMs, autoConverge, postCopyAfter } = tuning;
  // No post-copy if disks are copied: they are handed over only once the destination has the whole guest.
  const postCopy = postCopyAfter > 0 && copied.length === 0 && parts.domains.byName.get(guest)?.state === "running";
  return {
    ...{ bandwidth, maxPauseMs, autoConverge },
    copied: copied.map(({ target }) => target),
    // The destination has verified that the disks which are not copied are shared. libvirt recognizes few shared file
    // systems, and would refuse FUSE or virtiofs.
    vouched: disks.some(
      (disk) => disk.access !== "read" && (disk.top.local || disk.top.isFile) && !copied.includes(disk),
    ),
    postCopy,
    ...(transport.kind === "direct" && { direct: { channels: channelCount(transport, { postCopy, bandwidth }) } }),
  };
}

interface Course {
  readonly mover: MigrationDriver;
  readonly sending: OutgoingMigration;
  readonly postCopyAfter: number | undefined;
  readonly maxPauseMs: number;
}

/**
 * Cancels a migration whose destination is unreachable or whose hypervisor stops responding. Never waits for a progress
 * query: QEMU does not respond while it sends the last of a paused guest's memory, so a stream that stalls then would
 * keep the guest paused until TCP times out.
 */
async function steer(departure: Departure, course: Course, until: AbortSignal): Promise<void> {
  const abort = () => course.mover.abort().catch(() => {});
  departure.signal.addEventListener("abort", abort, { signal: until });
  let answeredMs = performance.now();
  void followProgress(departure, course, until, () => {
    answeredMs = performance.now();
  });
  for (await delay(watchMs); !until.aborted; await delay(watchMs)) {
    if (!departure.parts.links.isUp(departure.to)) departure.cancel(`${departure.to} became unreachable`);
    if (performance.now() - answeredMs >= stalledMs + course.maxPauseMs)
      departure.cancel(`the hypervisor reported no progress for more than ${stalledMs / 1000} s`);
    if (departure.signal.aborted) await Promise.all([departure.parts.links.cut(departure.id), abort()]);
  }
}

/**
 * Polls progress and switches to post-copy when due. Failed readings are ignored, because `send` reports any error that
 * matters.
 */
async function followProgress(
  departure: Departure,
  { mover, sending, postCopyAfter }: Course,
  until: AbortSignal,
  onAnswer: () => void,
): Promise<void> {
  const pace = new Pace();
  for (await delay(watchMs); !until.aborted && !departure.signal.aborted; await delay(watchMs)) {
    const progress = await mover.progress().catch(() => undefined);
    if (progress === undefined || until.aborted || departure.signal.aborted) continue;
    onAnswer();
    const { item, memorySeconds, hopeless } = pace.read(progress, performance.now());
    departure.show(item);
    if (hopeless !== undefined) departure.cancel(hopeless);
    else if (postCopyAfter !== undefined && memorySeconds >= postCopyAfter)
      await sending.startPostCopy().catch(() => {});
  }
}

/**
 * Waits in post-copy, while the local process serves memory, until the destination has all of it. @returns the
 * destination's final cookie
 */
async function landed(departure: Departure, mover: MigrationDriver, sending: OutgoingMigration): Promise<string> {
  const { parts, id, to } = departure;
  const pace = new Pace();
  for (; parts.links.isUp(to); await delay(watchMs)) {
    const progress = await mover.progress().catch(() => undefined);
    const reading = progress && pace.read(progress, performance.now());
    departure.show({ ...reading?.item, phase: "post-copy" });
    const answer = await parts.exchange.ask(to, "landed", { id }).catch(() => undefined);
    if (answer?.cookie !== undefined) return answer.cookie;
    if (answer?.over === true || reading?.hopeless !== undefined || (await sending.isPostCopyBroken())) break;
  }
  throw new AgentError("OPERATION_FAILED", `the rest of its memory did not reach ${to} in post-copy: it restarts`);
}
