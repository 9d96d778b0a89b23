/**
 * The instances of a fleet's guests. They are known by a tag with the fleet's seed and the guest's name; nothing without it is ever touched.
 *
 * EC2's lists lag behind its answers by seconds. So what an answer said counts until the lists say it too: an instance that was just made is
 * there, and one that was just terminated is not.
 */
import type { Instance } from "@aws-sdk/client-ec2";
import { type CloudClient, literalFilter } from "./cloud-client.ts";

/** `SEED/NAME` of the guest. */
export const guestTag = "berth:guest";
/** On an instance that was stopped to be suspended. */
export const suspendedTag = "berth:suspended";

export type KnownInstance = Instance & { readonly InstanceId: string };

/** Lists are up to date after this long: the five minutes for which the API reference advises to retry. */
export const listLagMs = 300_000;

/** Such an instance never runs again, but stays in the lists for an hour. */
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

  /** All guests of the fleet in one request, and in as many answers as it takes. */
  async all(): Promise<ReadonlyMap<string, readonly KnownInstance[]>> {
    const prefix = guestMark(this.#seed, "");
    const found = await this.#find(`${literalFilter(prefix)}*`);
    const own = found.filter((instance) => tagOn(instance, guestTag)?.startsWith(prefix) === true);
    return Map.groupBy(own, (instance) => (tagOn(instance, guestTag) ?? "").slice(prefix.length));
  }

  /** Those of one guest, as of now. */
  async of(name: string): Promise<readonly KnownInstance[]> {
    const mark = guestMark(this.#seed, name);
    const found = await this.#find(literalFilter(mark));
    return found.filter((instance) => tagOn(instance, guestTag) === mark);
  }

  /** An answer of RunInstances is believed before the lists have it. */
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
