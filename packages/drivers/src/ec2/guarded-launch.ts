/** Launches a guest only if no earlier instance of it is still running or can still appear in the instance lists. */
import { createHash } from "node:crypto";
import { setTimeout as wait } from "node:timers/promises";
import type { InstanceRequest } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import { literalFilter } from "./cloud-client.ts";
import { codeOf, isClientError } from "./cloud-failure.ts";
import { createInstance, type InstanceOwner, type Launch } from "./instance-creation.ts";
import { guestTag, guestTagValue, isTerminated, type KnownInstance } from "./instance-list.ts";
import type { RecentLaunches } from "./recent-launches.ts";

export interface GuardedLaunch extends Launch {
  readonly launches: RecentLaunches;
  readonly find: () => Promise<KnownInstance | undefined>;
}

/** Returns the new or existing instance. @throws AgentError as {@link CloudClient} does */
export async function launchOnce(
  launch: GuardedLaunch,
  request: InstanceRequest,
  owner: InstanceOwner,
): Promise<KnownInstance> {
  const { launches, lagMs } = launch;
  const { name } = owner;
  const digest = createHash("sha256").update(JSON.stringify(request)).digest("hex");
  const earlier = await launches.find(name, lagMs);
  const isRepeat = earlier?.digest === digest;
  const found = earlier === undefined || isRepeat ? undefined : await awaitEarlier(launch, name, earlier);
  if (found !== undefined) return found;
  await awaitShutdown(launch, owner);
  await launches.record(name, { digest, instanceId: "" });
  let attempts = 0;
  const mayBegin = () => {
    launch.mayBegin();
    attempts += 1;
  };
  // Rewriting the record restarts the lag period at the last attempt. If the write fails, the first record remains.
  const update = (instanceId: string) => launches.record(name, { digest, instanceId }).catch(() => undefined);
  try {
    const created = await createInstance({ ...launch, mayBegin }, request, owner, () => {
      attempts = 0;
    });
    await update(created.InstanceId);
    return created;
  } catch (error) {
    await (launchedNothing(error, isRepeat ? Number.POSITIVE_INFINITY : attempts) ? launches.forget(name) : update(""));
    throw error;
  }
}

/**
 * Whether a failed launch certainly created no instance. A rejection proves nothing about earlier attempts, unless it
 * is for lack of capacity: repeating a successful request needs no capacity.
 */
function launchedNothing(error: unknown, attempts: number): boolean {
  return attempts === 0 || (attempts === 1 && isClientError(error)) || /^Insufficient.*Capacity$/.test(codeOf(error));
}

/** Waits for the instance of an earlier launch. Returns `undefined` once it is certain that there is none. */
async function awaitEarlier(
  launch: GuardedLaunch,
  name: string,
  { digest, instanceId, leftMs }: NonNullable<Awaited<ReturnType<RecentLaunches["find"]>>>,
): Promise<KnownInstance | undefined> {
  if (digest === "") {
    const message = `${name} is not launched yet, because its previous manager may have launched an instance that is not listed`;
    throw new AgentError("OPERATION_FAILED", message, { remedy: `wait ${Math.ceil(leftMs / 1000)} s` });
  }
  const { client, find } = launch;
  const endMs = performance.now() + leftMs;
  for (;;) {
    const isLast = performance.now() > endMs;
    const found = await find();
    if (found !== undefined || isLast) return found;
    if (instanceId !== "" && (await client.instances({ "instance-id": [instanceId] })).some(isTerminated))
      return undefined;
    await pause(launch, `${name} was requested with other values, and is not visible yet`);
  }
}

/** A terminated instance keeps running until its operating system has shut down. */
async function awaitShutdown(launch: Launch, { seed, name }: InstanceOwner): Promise<void> {
  const endMs = performance.now() + launch.lagMs;
  for (;;) {
    const listed = await launch.client.instances({ [`tag:${guestTag}`]: [literalFilter(guestTagValue(seed, name))] });
    const previous = listed.find(({ State }) => State?.Name === "shutting-down");
    if (previous === undefined) return;
    const message = `${name} is not launched yet, because its instance ${previous.InstanceId} is still shutting down`;
    if (performance.now() > endMs)
      throw new AgentError("OPERATION_FAILED", message, { remedy: "check that instance in the cloud" });
    await pause(launch, message);
  }
}

async function pause({ pollMs, signal }: Launch, whyAborted: string): Promise<void> {
  await wait(pollMs, undefined, { signal }).catch((cause: unknown) => {
    throw new AgentError("ABORTED", whyAborted, { cause });
  });
}
