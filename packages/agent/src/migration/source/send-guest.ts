import { setTimeout as delay } from "node:timers/promises";
import type { MigrationDriver, Obstacle, OutgoingMigration } from "@berth/drivers/migration-driver";
import { uuidIn } from "@berth/records/written-disks";
import { AgentError } from "@berth/runtime/agent-error";
import type { MoveTuning } from "@berth/runtime/config/move-settings";
import { promiseOf } from "../../core/tasks.ts";
import { AppliedDefinitions } from "../../guests/definitions/applied-definitions.ts";
import { type CallRequest, pausedMaxMs } from "../calls.ts";
import { channelCount } from "../link/transport.ts";
import { readCheckpoints } from "./carry-checkpoints.ts";
import { type Departure, MustBoot, watchMs } from "./departure.ts";
import { type LiveMethod, preflight, runningJob } from "./preflight.ts";
import { ProgressTracker, stalledMs } from "./progress-tracker.ts";

/** Ending the local process is delayed, so that the handover has the machine's resources while the guest is paused. */
const handOverMs = 100;

interface SendOptions {
  readonly tuning: MoveTuning;
  /** Whether the operator allows a restart. If undefined, a guest that cannot migrate live restarts where possible. */
  readonly boots: boolean | undefined;
  readonly pausedByHand: boolean;
}

/** Migrates a guest live. If this throws before the handover, the guest keeps running here, except in post-copy. */
export async function sendGuest(departure: Departure, mover: MigrationDriver, options: SendOptions): Promise<void> {
  const { context, guest, to } = departure;
  const refusal = (how: "boot" | "stay", { why, remedy }: Obstacle) => {
    const Failure = how === "boot" && options.boots !== false ? MustBoot : AgentError;
    return new Failure("OPERATION_INVALID", `${why}; to migrate it live, ${remedy}`);
  };
  await context.exports.interrupt(guest, `${guest} moves to ${to}`);
  const job = await runningJob(context, guest);
  if (job !== undefined) throw new AgentError("OPERATION_INVALID", `${job} is running, and must end first`);
  departure.involvesDestination = true;
  const method = await preflight(context, mover, guest, to);
  if (method.how !== "live") throw refusal(method.how, method);
  const { histories } = await context.hypervisors.of(guest);
  let history = await histories?.read(guest);
  try {
    if (history?.packed) {
      history = await promiseOf(context.recorder.machine.detachHistory(guest));
      await histories?.forgetSnapshots(guest, history.packed);
      const obstacle = await mover.sourceObstacle();
      if (obstacle !== undefined) throw refusal("boot", obstacle);
    }
    await transfer(departure, mover, method, { ...options, history: history?.packed });
  } finally {
    void departure.over.then(() => promiseOf(context.recorder.machine.reattachHistory(guest)));
  }
  for (const { target, below } of method.copied.filter((disk) => disk.below.length > 0)) {
    const text = `the disk ${target} of ${guest} was copied to ${to} as one image, which no longer depends on ${below[0]?.path}`;
    context.eventLog.write({ level: "info", code: "DISK_FLATTENED", guest, text });
  }
}

async function transfer(
  departure: Departure,
  mover: MigrationDriver,
  method: LiveMethod,
  { tuning, pausedByHand, history }: SendOptions & { readonly history: string | undefined },
): Promise<void> {
  const { context, id, guest, to, signal } = departure;
  const { definition, memoryBytes } = method.running;
  const terms = termsOf(departure, method, tuning);
  departure.updateStatus({
    memory_bytes: memoryBytes,
    memory_left_bytes: memoryBytes,
    transport: method.transport.kind,
  });
  await departure.recordDisks(method.copied);
  signal.throwIfAborted();
  const sending = await mover.begin(terms);
  const copiesAll = method.disks.every((disk) => disk.access === "read" || method.copied.includes(disk));
  const carryCheckpoints = await readCheckpoints(
    departure,
    mover,
    copiesAll && method.copied.length > 0,
    history !== undefined && definition !== undefined,
  );
  const applied = new AppliedDefinitions(context.config).get(uuidIn(definition ?? ""));
  const offer = {
    id,
    guest,
    pausedByHand,
    terms,
    definition,
    history,
    policy: applied && { stated: applied.stated, applied: applied.applied },
    pending: applied?.running?.run === (context.domains.byName.get(guest)?.run ?? -1) ? applied.running : undefined,
    disks: method.disks,
    xml: sending.xml,
    cookie: sending.cookie,
  };
  const { ticket, cookie, door: endpoint, direct } = await context.rpc.call(to, "prepare", offer, signal);
  if ((direct === undefined) !== (terms.direct === undefined))
    throw new AgentError("OPERATION_FAILED", `${to} did not accept the ${method.transport.kind} transport: try again`);
  if (direct !== undefined) context.links.direct.track(id, direct);
  // Closing the link fails a migration immediately, even one that hangs where libvirt cannot abort it.
  signal.addEventListener("abort", () => void context.links.cut(id));
  await context.links.dial(id, to, endpoint, await mover.sockets());
  signal.throwIfAborted();
  const watch = new AbortController();
  const postCopyAfter = terms.postCopy ? tuning.postCopyAfter : undefined;
  void supervise(departure, { mover, sending, postCopyAfter, maxPauseMs: terms.maxPauseMs }, watch.signal);
  using pauseLimit = limitPause(departure, terms.maxPauseMs);
  const sent = await sending.send(cookie, direct).finally(() => watch.abort());
  departure.owesMemory = sent.postCopy;
  let lastCookie: string;
  try {
    const last = await context.rpc.call(to, "finish", { id, ...sent }, signal);
    pauseLimit[Symbol.dispose]();
    await departure.handOver(ticket);
    await delay(handOverMs);
    lastCookie = sent.postCopy ? await awaitPostCopy(departure, mover, sending) : last.cookie;
  } catch (error) {
    const goesOn = !sent.postCopy && !departure.hasLeft && (await departure.isLeased());
    await (goesOn ? sending.cancel() : mover.destroy());
    throw error;
  }
  departure.owesMemory = false;
  await sending
    .confirm(lastCookie)
    .catch(() => mover.destroy())
    .finally(carryCheckpoints);
}

/** Abandons the migration if the guest stays paused for its last round, so that the guest resumes on this host. */
function limitPause(departure: Departure, maxPauseMs: number): Disposable {
  const { context, guest, to } = departure;
  let runningMs = performance.now();
  return setInterval(() => {
    if (context.domains.byName.get(guest)?.cause !== "job") runningMs = performance.now();
    else if (performance.now() - runningMs >= pausedMaxMs + maxPauseMs)
      departure.abandon(`it was paused for ${pausedMaxMs / 1000} s, and ${to} had not taken it over`);
  }, watchMs);
}

function termsOf(
  { context, guest }: Departure,
  { disks, copied, transport }: LiveMethod,
  tuning: MoveTuning,
): CallRequest<"prepare">["terms"] {
  const { bandwidth, maxPauseMs, autoConverge, postCopyAfter } = tuning;
  // No post-copy if disks are copied: they are handed over only once the destination has the whole guest.
  const postCopy = postCopyAfter > 0 && copied.length === 0 && context.domains.byName.get(guest)?.state === "running";
  return {
    bandwidth,
    maxPauseMs,
    autoConverge,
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

interface Transfer {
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
async function supervise(departure: Departure, transfer: Transfer, until: AbortSignal): Promise<void> {
  const abort = () => transfer.mover.abort().catch(() => {});
  departure.signal.addEventListener("abort", abort, { signal: until });
  let respondedMs = performance.now();
  void followProgress(departure, transfer, until, () => {
    respondedMs = performance.now();
  });
  for (await delay(watchMs); !until.aborted; await delay(watchMs)) {
    if (departure.context.links.isLost(departure.to)) departure.abandon(`${departure.to} became unreachable`);
    if (performance.now() - respondedMs >= stalledMs + transfer.maxPauseMs)
      departure.abandon(`the hypervisor reported no progress for more than ${stalledMs / 1000} s`);
    if (departure.signal.aborted) await Promise.all([departure.context.links.cut(departure.id), abort()]);
  }
}

/** Switches to post-copy when due. Failed readings are ignored, because `send` reports any error that matters. */
async function followProgress(
  departure: Departure,
  { mover, sending, postCopyAfter }: Transfer,
  until: AbortSignal,
  onProgress: () => void,
): Promise<void> {
  const tracker = new ProgressTracker();
  for (await delay(watchMs); !until.aborted && !departure.signal.aborted; await delay(watchMs)) {
    const progress = await mover.progress().catch(() => undefined);
    if (progress === undefined || until.aborted || departure.signal.aborted) continue;
    onProgress();
    const { item, memorySeconds, hopeless } = tracker.read(progress, performance.now());
    departure.updateStatus(item);
    if (hopeless !== undefined) departure.abandon(hopeless);
    else if (postCopyAfter !== undefined && memorySeconds >= postCopyAfter)
      await sending.startPostCopy().catch(() => {});
  }
}

/** The local process serves memory until the destination has all of it. @returns the destination's final cookie */
async function awaitPostCopy(
  departure: Departure,
  mover: MigrationDriver,
  sending: OutgoingMigration,
): Promise<string> {
  const { context, id, to } = departure;
  const tracker = new ProgressTracker();
  for (; !context.links.isLost(to); await delay(watchMs)) {
    const progress = await mover.progress().catch(() => undefined);
    const reading = progress && tracker.read(progress, performance.now());
    departure.updateStatus({ ...reading?.item, phase: "post-copy" });
    const response = await context.rpc.call(to, "landed", { id }).catch(() => undefined);
    if (response?.cookie !== undefined) return response.cookie;
    if (response?.over === true || reading?.hopeless !== undefined || (await sending.isPostCopyBroken())) break;
  }
  throw new AgentError("OPERATION_FAILED", `the rest of its memory did not reach ${to} in post-copy: it restarts`);
}
