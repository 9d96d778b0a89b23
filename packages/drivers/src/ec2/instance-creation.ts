/**
 * Makes the one instance of a guest, however often and from however many hosts it is asked for.
 *
 * Two managers in a row, one of which may have been cut off from the answer, send the same client token: it is made of the fleet's seed, the
 * guest's name and a number, and of nothing that a host has for itself. The number goes up only when the token's instance is known to be gone.
 */
import { createHash } from "node:crypto";
import { setTimeout as wait } from "node:timers/promises";
import type { Instance, RunInstancesRequest, Tag } from "@aws-sdk/client-ec2";
import { type InstanceRequest, withTags } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { CloudClient, MayBegin } from "./cloud-client.ts";
import { codeOf } from "./cloud-failure.ts";
import { guestMark, guestTag, isTerminated, type KnownInstance, tagOn } from "./instance-list.ts";
import type { SpentTokens } from "./spent-tokens.ts";

export interface Launch {
  readonly client: CloudClient;
  readonly spent: SpentTokens;
  readonly pollMs: number;
  /** How long a new instance may be missing from the lists. */
  readonly lagMs: number;
  readonly mayBegin: MayBegin;
  readonly signal: AbortSignal | undefined;
}

export interface InstanceOwner {
  readonly seed: string;
  readonly name: string;
}

/** EC2 forgets a token some time after its instance is gone, so no guest comes near this number. */
const numbersMax = 100;

/** @returns the instance, new or not. @throws AgentError as the client does */
export async function createInstance(
  launch: Launch,
  request: InstanceRequest,
  owner: InstanceOwner,
  onSpentToken: () => void,
): Promise<KnownInstance> {
  const mark = { Key: guestTag, Value: guestMark(owner.seed, owner.name) };
  const volume = [{ Key: "Name", Value: owner.name }, mark];
  const whole = withTags(withTags(request, [mark]), volume, "volume") as Partial<RunInstancesRequest>;
  for (let number = 0; number < numbersMax; number += 1) {
    const ClientToken = clientToken(owner, number);
    const made = await once(launch, { ...whole, MinCount: 1, MaxCount: 1, ClientToken });
    if (made === undefined || isTerminated(made)) {
      onSpentToken();
      continue;
    }
    const { InstanceId } = made;
    if (InstanceId === undefined) throw new AgentError("OPERATION_FAILED", "RunInstances created no instance");
    const tags = whole.TagSpecifications?.find(({ ResourceType }) => ResourceType === "instance")?.Tags ?? [];
    return tagged(launch, { ...made, InstanceId }, tags);
  }
  throw new AgentError(
    "OPERATION_FAILED",
    `${owner.name} was created and terminated ${numbersMax} times within a short time`,
  );
}

/** Not every cloud takes tags with the request, and without its own the instance would not be found again. */
async function tagged({ client, mayBegin }: Launch, made: KnownInstance, tags: readonly Tag[]): Promise<KnownInstance> {
  if (tagOn(made, guestTag) !== undefined) return made;
  await client.tag(made.InstanceId, tags, mayBegin);
  return { ...made, Tags: [...(made.Tags ?? []), ...tags] };
}

/** At most 64 characters are taken. */
function clientToken({ seed, name }: InstanceOwner, number: number): string {
  return createHash("sha256")
    .update(JSON.stringify([seed, name, number]))
    .digest("hex");
}

/** The token's instance, or `undefined` where it is gone. */
async function once(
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
 * The token was used with other parameters; its instance is the guest all the same. One that is not listed is either very new or
 * terminated long ago, and only waiting tells which.
 */
async function earlierInstance(
  { client, spent, pollMs, lagMs, signal }: Launch,
  token: string,
): Promise<Instance | undefined> {
  const endMs = performance.now() + lagMs;
  for (;;) {
    const isLast = performance.now() > endMs;
    const listed = await client.instances({ "client-token": [token] });
    const living = listed.find((instance) => !isTerminated(instance));
    if (living !== undefined) return living;
    if (listed.length > 0 || (await spent.has(token))) return undefined;
    if (isLast) break;
    await wait(pollMs, undefined, { signal }).catch((cause: unknown) => {
      throw new AgentError("ABORTED", "an instance was requested with other values, and is not visible yet", { cause });
    });
  }
  await spent.add(token);
  return undefined;
}
