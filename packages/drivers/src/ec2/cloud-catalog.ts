/** Cache lifetime for a region's images, instance types and subnets, which rarely change. */
import type { Image, InstanceTypeInfo, Subnet } from "@aws-sdk/client-ec2";
import type { CloudClient, Filters } from "./cloud-client.ts";
import { codeOf, isUnknownCall } from "./cloud-failure.ts";

const keptMs = 86_400_000;

export class CloudCatalog {
  readonly #client: CloudClient;
  readonly #known = new Map<string, { readonly answer: Promise<unknown>; readonly untilMs: number }>();

  constructor(client: CloudClient) {
    this.#client = client;
  }

  /** Returns `undefined` for an image that never existed, was deregistered or is not shared with this account. */
  image(id: string): Promise<Image | undefined> {
    const isMissing = (error: unknown) => /^InvalidAMIID\.(?:NotFound|Unavailable)$/.test(codeOf(error));
    return this.#cached(`image ${id}`, () => orElse(this.#client.image(id), isMissing, undefined));
  }

  /**
   * Returns the current virtualized instance types of an architecture, or none if the cloud does not support the call.
   */
  types(architecture: string): Promise<readonly InstanceTypeInfo[]> {
    const filters = {
      "current-generation": ["true"],
      "bare-metal": ["false"],
      "processor-info.supported-architecture": [architecture],
    };
    return this.#cached(`types ${architecture}`, () => orElse(this.#client.types(filters), isUnknownCall, []));
  }

  /**
   * Returns a predicate for whether a zone offers a type. If the cloud does not report offerings, every type passes and
   * the launch decides.
   */
  async offeredIn(zone: string | undefined): Promise<(type: string) => boolean> {
    if (zone === undefined) return () => true;
    const offered = await this.#cached(`zone ${zone}`, () => orElse(this.#client.offerings(zone), isWithheld, []));
    return (type) => offered.length === 0 || offered.includes(type);
  }

  subnets(filters: Filters): Promise<readonly Subnet[]> {
    return this.#cached(`subnets ${JSON.stringify(filters)}`, () => this.#client.subnets(filters));
  }

  /** Returns a subnet, including its zone if the cloud reports it. */
  async subnet(SubnetId: string): Promise<Subnet> {
    const found = await orElse(this.subnets({ "subnet-id": [SubnetId] }), isWithheld, []);
    return found.find((subnet) => subnet.SubnetId === SubnetId) ?? { SubnetId };
  }

  #cached<Answer>(what: string, ask: () => Promise<Answer>): Promise<Answer> {
    const known = this.#known.get(what);
    if (known !== undefined && performance.now() < known.untilMs) return known.answer as Promise<Answer>;
    const answer = ask();
    this.#known.set(what, { answer, untilMs: performance.now() + keptMs });
    // Empty results and errors are not cached: the resource may exist by the next convergence run.
    const forget = () => this.#known.delete(what);
    answer.then((found) => (found === undefined || (Array.isArray(found) && found.length === 0)) && forget(), forget);
    return answer;
  }
}

/**
 * Whether a call is unsupported or not permitted. Accounts that were set up for an earlier release lack the permission
 * for these calls.
 */
function isWithheld(error: unknown): boolean {
  return isUnknownCall(error) || codeOf(error) === "UnauthorizedOperation";
}

async function orElse<Answer>(answer: Promise<Answer>, applies: (error: unknown) => boolean, fallback: Answer) {
  try {
    return await answer;
  } catch (error) {
    if (applies(error)) return fallback;
    throw error;
  }
}
