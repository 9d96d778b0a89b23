/** Each guest is promised until it runs, then as `delete` until no host defines it, and then leaves the policy. */
import { EmbeddedHypervisor } from "@berth/drivers/embedded/embedded-hypervisor";
import type { Step } from "@berth/planner";
import { until } from "../support/until.ts";
import type { SoakFleet } from "./soak-fleet.ts";

/** New guests are held back while the policy contains this many pushes' worth of guests. */
const backlogMax = 12;
/**
 * New guests are also held back while this many registers exist or are about to, at two per guest. Otherwise the
 * backlog of register deletions, and thus the space that the store reserves, would depend on the machine's load.
 */
const registersMax = 900;
const timeoutMs = 120_000;

export class Churn {
  names = 0;
  pushes = 0;
  readonly #fleet: SoakFleet;
  readonly #perPush: number;
  readonly #promised = new Map<string, "create" | "delete">();
  #pushed = "";

  constructor(fleet: SoakFleet, perPush: number) {
    this.#fleet = fleet;
    this.#perPush = perPush;
  }

  async start(): Promise<void> {
    await this.#fleet.start(policyOf(this.#promised));
    await this.until("the permanent guest to run", () => this.#observe().running.has("stays"));
  }

  /** One guest of each batch has no definition in the policy, so that its state record is replicated. */
  async addGuests(): Promise<void> {
    await this.#retire(() => this.#hasCapacity());
    const own = `own-${this.names++}`;
    const step = { kind: "define-domain", domain: own, xml: domainXml(own), reason: "by hand", tag: "live" };
    await new EmbeddedHypervisor({ store: this.#fleet.first.hypervisor }).perform(step as Step);
    this.#promised.set(own, "create");
    for (let n = 1; n < this.#perPush; n += 1) this.#promised.set(`guest-${this.names++}`, "create");
    await this.#push();
  }

  async drain(): Promise<void> {
    await this.#retire(() => this.#promised.size === 0);
    await this.#push();
  }

  async until(what: string, holds: () => boolean | Promise<boolean>, pollMs = 20): Promise<void> {
    const { hosts } = this.#fleet;
    const probe = async () => {
      if (await holds()) return true;
      for (const host of hosts) host.daemons.requireAlive();
      return false;
    };
    await until(what, probe, timeoutMs, pollMs, () => hosts.map((host) => host.daemons.logTail("agent")).join("\n\n"));
  }

  async #hasCapacity(): Promise<boolean> {
    if (this.#promised.size >= backlogMax * this.#perPush) return false;
    const starting = [...this.#promised.values()].filter((state) => state === "create").length;
    return (await this.#fleet.first.registers()) + 2 * starting < registersMax;
  }

  async #retire(isEnough: () => boolean | Promise<boolean>): Promise<void> {
    const advance = async () => {
      const { running, defined } = this.#observe();
      // A host with an outdated policy may have defined a guest after all other hosts deleted it.
      for (const name of defined) if (name !== "stays" && !this.#promised.has(name)) this.#promised.set(name, "delete");
      for (const [name, state] of this.#promised) {
        if (state === "create" && running.has(name)) this.#promised.set(name, "delete");
        if (state === "delete" && !defined.has(name)) this.#promised.delete(name);
      }
      if (await isEnough()) return true;
      await this.#push();
      return false;
    };
    await this.until("guests to start and be deleted", advance, 500);
  }

  async #push(): Promise<void> {
    const policy = policyOf(this.#promised);
    if (policy === this.#pushed) return;
    this.#pushed = policy;
    const number = await this.#fleet.push(policy);
    this.pushes += 1;
    await this.until(`policy ${number}`, () => this.#fleet.hosts.every((host) => host.policyNumber === number));
  }

  #observe() {
    const domains = this.#fleet.hosts.flatMap(({ hypervisor }) => [...hypervisor.read().domains]);
    return {
      defined: new Set(domains.map(([name]) => name)),
      running: new Set(domains.flatMap(([name, { state }]) => (state === "running" ? [name] : []))),
    };
  }
}

function domainXml(name: string): string {
  return `<domain type='test'><name>${name}</name><memory unit='MiB'>1</memory><vcpu>1</vcpu><os><type>hvm</type></os></domain>`;
}

function policyOf(promised: ReadonlyMap<string, string>): string {
  const promises = [["stays", "create"] as const, ...promised].map(([name, state]) => {
    const resources = name.startsWith("own-") ? "" : `, environment_resources => spec("${name}")`;
    return `  "${name}" environment_type => "test", environment_host => "any", environment_state => "${state}"${resources};`;
  });
  return `body common control { bundlesequence => { "soak" }; }
body environment_resources spec(name) { env_spec => "${domainXml("$(name)")}"; }
bundle agent soak
{
guest_environments:
${promises.join("\n")}
}
`;
}

/** Lists the state that hosts still keep for deleted guests. */
export async function leftovers({ hosts }: SoakFleet): Promise<readonly string[]> {
  const found = hosts.map(async (host) => {
    const { claims, gossip } = JSON.parse(await host.snapshotText());
    const files = [...host.stateFiles().keys()];
    const count = (what: string, seen: number, max: number) => (seen <= max ? [] : [`${host.name}: ${seen} ${what}`]);
    return [
      // Three registers remain: the permanent guest, its UUID, and the floor.
      ...count("registers", claims.voter.registers, 3),
      ...count("guests", claims.guests.length, 1),
      ...count("gossip entries", gossip.length, 2 * hosts.length),
      ...count("state records", files.filter((path) => path.startsWith("definitions/")).length, 0),
      ...count("applied definitions", files.filter((path) => path.startsWith("applied/")).length, 1),
    ];
  });
  return (await Promise.all(found)).flat();
}

/** Deletes all guests and waits for their state to be removed. Returns whatever remains after the timeout. */
export async function drainAndCheck(churn: Churn, fleet: SoakFleet): Promise<readonly string[]> {
  let left: readonly string[] = [];
  const isClean = async () => {
    await churn.drain();
    left = await leftovers(fleet);
    return left.length === 0;
  };
  await churn.until("former guests to be forgotten", isClean, 1_000).catch((error: unknown) => {
    if (left.length === 0) throw error;
  });
  return left;
}
