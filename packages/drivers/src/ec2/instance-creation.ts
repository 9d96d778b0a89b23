/**
 * Launches exactly one instance per guest, however often and from however many hosts the launch is requested.
 *
 * Two successive managers send the same client token, even if the first never got its response. The token is derived
 * from the fleet's seed, the guest's name and a sequence number, and from no host-local state. The number increases
 * only when the token's instance is known to be gone.
 */
import { createHash } from "node:crypto";
import { setTimeout as wait } from "node:timers/promises";
import type { Instance, RunInstancesRequest, Tag } from "@aws-sdk/client-ec2";
import { type InstanceRequest, withTags } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { CloudClient, MayBegin } from "./cloud-client.ts";
import { codeOf } from "./cloud-failure.ts";
import { guestTag, guestTagValue, isTerminated, type KnownInstance, tagOn } from "./instance-list.ts";
import type { SpentTokens } from "./spent-tokens.ts";

export interface Launch {
  readonly client: CloudClient;
  readonly spent: SpentTokens;
  readonly pollMs: number;
  /** How long a new instance may be missing from the instance lists. */
  readonly lagMs: number;
  readonly mayBegin: MayBegin;
  readonly signal: AbortSignal | undefined;
}

export interface InstanceOwner {
  readonly seed: string;
  readonly name: string;
}

/** Per guest. EC2 forgets a token some time after its instance is gone, so no guest comes near this limit. */
const tokensMax = 100;

/** Returns the new or existing instance. @throws AgentError as {@link CloudClient} does */
export async function createInstance(
  launch: Launch,
  request: InstanceRequest,
  owner: InstanceOwner,
  onSpentToken: () => void,
): Promise<KnownInstance> {
  const ownerTag = { Key: guestTag, Value: guestTagValue(owner.seed, owner.name) };
  const volume = [{ Key: "Name", Value: owner.name }, ownerTag];
  const taggedRequest = withTags(withTags(request, [ownerTag]), volume, "volume") as Partial<RunInstancesRequest>;
  for (let number = 0; number < tokensMax; number += 1) {
    const ClientToken = clientToken(owner, number);
    const created = await runInstance(launch, { ...taggedRequest, MinCount: 1, MaxCount: 1, ClientToken });
    if (created === undefined || isTerminated(created)) {
      onSpentToken();
      continue;
    }
    const { InstanceId } = created;
    if (InstanceId === undefined) throw new AgentError("OPERATION_FAILED", "RunInstances created no instance");
    const tags = taggedRequest.TagSpecifications?.find(({ ResourceType }) => ResourceType === "instance")?.Tags ?? [];
    return ensureTagged(launch, { ...created, InstanceId }, tags);
  }
  throw new AgentError(
    "OPERATION_FAILED",
    `${owner.name} was created and terminated ${tokensMax} times within a short time`,
  );
}

/** A cloud may ignore the tags in the request, and without its guest tag the instance could not be found again. */
async function ensureTagged(
  { client, mayBegin }: Launch,
  created: KnownInstance,
  tags: readonly Tag[],
): Promise<KnownInstance> {
  if (tagOn(created, guestTag) !== undefined) return created;
  await client.tag(created.InstanceId, tags, mayBegin);
  return { ...created, Tags: [...(created.Tags ?? []), ...tags] };
}

/** Returns a hash, because EC2 accepts tokens of at most 64 characters. */
function clientToken({ seed, name }: InstanceOwner, number: number): string {
  return createHash("sha256")
    .update(JSON.stringify([seed, name, number]))
    .digest("hex");
}

/** Calls RunInstances. Returns the client token's instance, or `undefined` if that instance is gone. */
async function runInstance(
  launch: Launch,
  request: RunInstancesRequest & { readonly ClientToken: string },
): Promise<Instance | undefined> {
  try {
    return (await launch.client.run(request, launch.mayBegin)) ?? {};
  } catch (error) {
    const code = codeOf(error);
    if (code === "IdempotentInstanceTerminated") return undefined;
    if (code !== "IdempotentParameterMismatch") throw error;
    return earlierInstance(launch, request.ClientToken);
  }
}

/**
 * Finds the instance of a client token that was used with other parameters; that instance is still the guest. An
 * unlisted instance is either very new or was terminated long ago, and only waiting shows which.
 */
async function earlierInstance(
  { client, spent, pollMs, lagMs, signal }: Launch,
  token: string,
): Promise<Instance | undefined> {
  const endMs = performance.now() + lagMs;
  for (;;) {
    const isLast = performance.now() > endMs;
    const listed = await client.instances({ "client-token": [token] });
    const live = listed.find((instance) => !isTerminated(instance));
    if (live !== undefined) return live;
    if (listed.length > 0 || (await spent.has(token))) return undefined;
    if (isLast) break;
    await wait(pollMs, undefined, { signal }).catch((cause: unknown) => {
      throw new AgentError("ABORTED", "an instance was requested with other values, and is not visible yet", { cause });
    });
  }
  await spent.add(token);
  return undefined;
}
