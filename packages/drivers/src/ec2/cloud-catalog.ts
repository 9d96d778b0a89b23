/** Cache lifetime for a region's images, instance types and subnets, which rarely change. */
import type { Image, InstanceTypeInfo, Subnet } from "@aws-sdk/client-ec2";
import type { CloudClient, Filters } from "./cloud-client.ts";
import { codeOf, isUnknownCall } from "./cloud-failure.ts";

const cacheTtlMs = 86_400_000;

export class CloudCatalog {
  readonly #client: CloudClient;
  readonly #cache = new Map<string, { readonly answer: Promise<unknown>; readonly untilMs: number }>();

  constructor(client: CloudClient) {
    this.#client = client;
  }

  /** Returns `undefined` for an image that never existed, was deregistered or is not shared with this account. */
  image(id: string): Promise<Image | undefined> {
    const isMissing = (error: unknown) => /^InvalidAMIID\.(?:NotFound|Unavailable)$/.test(codeOf(error));
    return this.#cached(`image ${id}`, () => orElse(this.#client.image(id), isMissing, undefined));
  }

  /** Returns no types if the cloud does not support the call. */
  types(architecture: string): Promise<readonly InstanceTypeInfo[]> {
    const filters = {
      "current-generation": ["true"],
      "bare-metal": ["false"],
      "processor-info.supported-architecture": [architecture],
    };
    return this.#cached(`types ${architecture}`, () => orElse(this.#client.types(filters), isUnknownCall, []));
  }

  /** If the cloud does not report its offerings, every type passes and the launch decides. */
  async offeredIn(zone: string | undefined): Promise<(type: string) => boolean> {
    if (zone === undefined) return () => true;
    const offered = await this.#cached(`zone ${zone}`, () => orElse(this.#client.offerings(zone), isUnavailable, []));
    return (type) => offered.length === 0 || offered.includes(type);
  }

  subnets(filters: Filters): Promise<readonly Subnet[]> {
    return this.#cached(`subnets ${JSON.stringify(filters)}`, () => this.#client.subnets(filters));
  }

  async subnet(SubnetId: string): Promise<Subnet> {
    const found = await orElse(this.subnets({ "subnet-id": [SubnetId] }), isUnavailable, []);
    return found.find((subnet) => subnet.SubnetId === SubnetId) ?? { SubnetId };
  }

  #cached<Result>(key: string, query: () => Promise<Result>): Promise<Result> {
    const cached = this.#cache.get(key);
    if (cached !== undefined && performance.now() < cached.untilMs) return cached.answer as Promise<Result>;
    const result = query();
    this.#cache.set(key, { answer: result, untilMs: performance.now() + cacheTtlMs });
    // Empty results and errors are not cached: the resource may exist by the next convergence run.
    const forget = () => this.#cache.delete(key);
    result.then((found) => (found === undefined || (Array.isArray(found) && found.length === 0)) && forget(), forget);
    return result;
  }
}

/** Accounts that were set up for an earlier release lack the permission for these calls. */
function isUnavailable(error: unknown): boolean {
  return isUnknownCall(error) || codeOf(error) === "UnauthorizedOperation";
}

async function orElse<Result>(result: Promise<Result>, applies: (error: unknown) => boolean, fallback: Result) {
  try {
    return await result;
  } catch (error) {
    if (applies(error)) return fallback;
    throw error;
  }
}
