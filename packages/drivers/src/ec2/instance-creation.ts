/**
 * Makes the one instance of a guest, however often and from however many hosts it is asked for.
 *
 * Two managers in a row, one of which may have been cut off from the answer, send the same client token: it is made of the fleet's seed, the
 * guest's name and a number, and of nothing that a host has for itself. The number goes up only when EC2 says that the token's instance is gone.
 */
import { createHash } from "node:crypto";
import type { RunInstancesRequest, Tag } from "@aws-sdk/client-ec2";
import { type InstanceRequest, withTags } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { CloudClient, MayBegin } from "./cloud-client.ts";
import { codeOf } from "./cloud-failure.ts";
import { guestMark, guestTag, type KnownInstance, tagOn } from "./instance-list.ts";

export interface InstanceOwner {
  readonly seed: string;
  readonly name: string;
}

/** EC2 forgets a token some time after its instance is gone, so no guest comes near this number. */
const numbersMost = 100;

/** @returns the instance, new or not. @throws AgentError as the client does */
export async function createInstance(
  client: CloudClient,
  request: InstanceRequest,
  owner: InstanceOwner,
  mayBegin: MayBegin,
): Promise<KnownInstance> {
  const mark = { Key: guestTag, Value: guestMark(owner.seed, owner.name) };
  const volume = [{ Key: "Name", Value: owner.name }, mark];
  const whole = withTags(withTags(request, [mark]), volume, "volume") as Partial<RunInstancesRequest>;
  for (let number = 0; number < numbersMost; number += 1) {
    const ClientToken = clientToken(owner, number);
    const made = await once(client, { ...whole, MinCount: 1, MaxCount: 1, ClientToken }, mayBegin);
    if (made !== undefined) return withMark(client, made, mark, mayBegin);
  }
  throw new AgentError(
    "OPERATION_FAILED",
    `${owner.name} was created and terminated ${numbersMost} times within a short time`,
  );
}

/** Not every cloud takes tags with the request, and without its own the instance would not be found again. */
async function withMark(
  client: CloudClient,
  made: KnownInstance,
  mark: Tag & { readonly Key: string },
  mayBegin: MayBegin,
): Promise<KnownInstance> {
  if (tagOn(made, mark.Key) === mark.Value) return made;
  await client.tag(made.InstanceId, [mark], mayBegin);
  return { ...made, Tags: [...(made.Tags ?? []), mark] };
}

/** At most 64 characters are taken. */
function clientToken({ seed, name }: InstanceOwner, number: number): string {
  return createHash("sha256")
    .update(JSON.stringify([seed, name, number]))
    .digest("hex");
}

/** `undefined` where the token's instance is gone. */
async function once(
  client: CloudClient,
  request: RunInstancesRequest & { readonly ClientToken: string },
  mayBegin: MayBegin,
): Promise<KnownInstance | undefined> {
  try {
    const made = await client.run(request, mayBegin);
    const { InstanceId, State } = made ?? {};
    if (made === undefined || InstanceId === undefined)
      throw new AgentError("OPERATION_FAILED", "RunInstances created no instance");
    return State?.Name === "terminated" || State?.Name === "shutting-down" ? undefined : { ...made, InstanceId };
  } catch (error) {
    const code = codeOf(error);
    if (code === "IdempotentInstanceTerminated") return undefined;
    if (code !== "IdempotentParameterMismatch") throw error;
    return adopted(client, request.ClientToken);
  }
}

/** The promise has changed since the instance was asked for: that one is the guest all the same. */
async function adopted(client: CloudClient, token: string): Promise<KnownInstance | undefined> {
  const [found] = await client.instances({ "client-token": [token] });
  if (found?.InstanceId === undefined) {
    const message = "an instance was just requested with other values, and is not visible yet";
    throw new AgentError("OPERATION_FAILED", message, { remedy: "wait for the next pass, which checks again" });
  }
  const { InstanceId, State } = found;
  return State?.Name === "terminated" || State?.Name === "shutting-down" ? undefined : { ...found, InstanceId };
}
