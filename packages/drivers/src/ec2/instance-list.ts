/**
 * The instances of a fleet's guests, identified by a tag with the fleet's seed and the guest's name. Instances without
 * that tag are never touched.
 *
 * EC2's lists are eventually consistent, and lag behind a change by seconds. The response to a change therefore
 * overrides the lists until they catch up: a just-launched instance exists, and a just-terminated instance does not.
 */
import type { Instance } from "@aws-sdk/client-ec2";
import { type CloudClient, literalFilter } from "./cloud-client.ts";

export const guestTag = "berth:guest";
/** Tag of an instance that was stopped in order to suspend its guest. */
export const suspendedTag = "berth:suspended";

export type KnownInstance = Instance & { readonly InstanceId: string };

/** Maximum lag of the instance lists: the five minutes for which the API reference advises retrying. */
export const listLagMs = 300_000;

/** A terminated instance never runs again, but stays in the lists for an hour. */
export function isTerminated({ State }: Instance): boolean {
  return State?.Name === "terminated" || State?.Name === "shutting-down";
}

export function guestTagValue(seed: string, name: string): string {
  return `${seed}/${name}`;
}

export class InstanceList {
  readonly #client: CloudClient;
  readonly #seed: string;
  readonly #launched = new Map<string, { readonly instance: KnownInstance; readonly untilMs: number }>();
  /** Terminated instances, with the time until which a list may still show them as alive. */
  readonly #terminated = new Map<string, number>();

  constructor(deps: { readonly client: CloudClient }, init: { readonly seed: string }) {
    this.#client = deps.client;
    this.#seed = init.seed;
  }

  async all(): Promise<ReadonlyMap<string, readonly KnownInstance[]>> {
    const prefix = guestTagValue(this.#seed, "");
    const found = await this.#find(`${literalFilter(prefix)}*`);
    const own = found.filter((instance) => tagOn(instance, guestTag)?.startsWith(prefix) === true);
    return Map.groupBy(own, (instance) => (tagOn(instance, guestTag) ?? "").slice(prefix.length));
  }

  async of(name: string): Promise<readonly KnownInstance[]> {
    const tagValue = guestTagValue(this.#seed, name);
    const found = await this.#find(literalFilter(tagValue));
    return found.filter((instance) => tagOn(instance, guestTag) === tagValue);
  }

  /** Records an instance that RunInstances returned, so that it counts before the lists show it. */
  recordLaunched(instance: KnownInstance): void {
    this.#launched.set(instance.InstanceId, { instance, untilMs: performance.now() + listLagMs });
  }

  recordTerminated(id: string): void {
    this.#terminated.set(id, performance.now() + listLagMs);
    this.#launched.delete(id);
  }

  async #find(tagValue: string): Promise<readonly KnownInstance[]> {
    const listed = await this.#client.instances({ [`tag:${guestTag}`]: [tagValue] });
    const known = listed.filter((instance): instance is KnownInstance => instance.InstanceId !== undefined);
    for (const { InstanceId } of known) this.#launched.delete(InstanceId);
    for (const [id, { untilMs }] of this.#launched) if (performance.now() > untilMs) this.#launched.delete(id);
    for (const [id, untilMs] of this.#terminated) if (performance.now() > untilMs) this.#terminated.delete(id);
    const unlisted = [...this.#launched.values()].map(({ instance }) => instance);
    return [...known, ...unlisted].filter(
      (instance) => !this.#terminated.has(instance.InstanceId) && !isTerminated(instance),
    );
  }
}

export function tagOn({ Tags = [] }: Instance, key: string): string | undefined {
  return Tags.find(({ Key }) => Key === key)?.Value;
}
