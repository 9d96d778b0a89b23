/**
 * The instances of a fleet's guests, identified by a tag with the fleet's seed and the guest's name. Instances without
 * that tag are never touched.
 *
 * EC2's lists are eventually consistent, and lag behind a change by seconds. The response to a change therefore
 * overrides the lists until they catch up: a just-launched instance exists, and a just-terminated instance does not.
 */
import type { Instance } from "@aws-sdk/client-ec2";
import { type CloudClient, literalFilter } from "./cloud-client.ts";

/** Tag whose value is `SEED/NAME` of the guest. */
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

export function guestMark(seed: string, name: string): string {
  return `${seed}/${name}`;
}

export class InstanceList {
  readonly #client: CloudClient;
  readonly #seed: string;
  readonly #made = new Map<string, { readonly instance: KnownInstance; readonly untilMs: number }>();
  /** Terminated instances, with the time until which a list may still show them as alive. */
  readonly #gone = new Map<string, number>();

  constructor(components: { readonly client: CloudClient }, init: { readonly seed: string }) {
    this.#client = components.client;
    this.#seed = init.seed;
  }

  /** Returns the instances of all the fleet's guests, by guest name, from one paginated request. */
  async all(): Promise<ReadonlyMap<string, readonly KnownInstance[]>> {
    const prefix = guestMark(this.#seed, "");
    const found = await this.#find(`${literalFilter(prefix)}*`);
    const own = found.filter((instance) => tagOn(instance, guestTag)?.startsWith(prefix) === true);
    return Map.groupBy(own, (instance) => (tagOn(instance, guestTag) ?? "").slice(prefix.length));
  }

  async of(name: string): Promise<readonly KnownInstance[]> {
    const mark = guestMark(this.#seed, name);
    const found = await this.#find(literalFilter(mark));
    return found.filter((instance) => tagOn(instance, guestTag) === mark);
  }

  /** Records an instance that RunInstances returned, so that it counts before the lists show it. */
  made(instance: KnownInstance): void {
    this.#made.set(instance.InstanceId, { instance, untilMs: performance.now() + listLagMs });
  }

  terminated(id: string): void {
    this.#gone.set(id, performance.now() + listLagMs);
    this.#made.delete(id);
  }

  async #find(mark: string): Promise<readonly KnownInstance[]> {
    const listed = await this.#client.instances({ [`tag:${guestTag}`]: [mark] });
    const known = listed.filter((instance): instance is KnownInstance => instance.InstanceId !== undefined);
    for (const { InstanceId } of known) this.#made.delete(InstanceId);
    for (const [id, { untilMs }] of this.#made) if (performance.now() > untilMs) this.#made.delete(id);
    for (const [id, untilMs] of this.#gone) if (performance.now() > untilMs) this.#gone.delete(id);
    const unseen = [...this.#made.values()].map(({ instance }) => instance);
    return [...known, ...unseen].filter((instance) => !this.#gone.has(instance.InstanceId) && !isTerminated(instance));
  }
}

export function tagOn({ Tags = [] }: Instance, key: string): string | undefined {
  return Tags.find(({ Key }) => Key === key)?.Value;
}
