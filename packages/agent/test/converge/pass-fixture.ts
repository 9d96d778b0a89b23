import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { HostView } from "@berth/claims";
import { EmbeddedHypervisor } from "@berth/drivers/embedded/embedded-hypervisor";
import { StateStore } from "@berth/drivers/embedded/index";
import type { XmlResults, XmlView } from "@berth/drivers/hypervisor";
import { HypervisorConnections } from "@berth/drivers/hypervisor-connections";
import { loadPolicy } from "@berth/host-policy/policy-load";
import type { Observation } from "@berth/model";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { expect } from "vitest";
import { type StepInit, stepOf } from "../../../../test/support/drivers/contract-host.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { FleetPass } from "../../src/converge/fleet-pass.ts";
import type { PromiseReport } from "../../src/converge/pass-report.ts";
import { PolicyState } from "../../src/core/current-policy.ts";
import { DomainState } from "../../src/core/observed-domains.ts";
import { fleetPolicy, type GuestLine } from "../policy/fleet-policy.ts";

/** Unlike libvirt, the embedded hypervisor does not count the interfaces on a network, so the test sets the count. */
class CountingHypervisor extends EmbeddedHypervisor {
  interfaces = 0;

  override async networkXml(names: readonly string[], view: XmlView): Promise<XmlResults> {
    const results = await super.networkXml(names, view);
    if (view !== "active" || this.interfaces === 0) return results;
    const counted = (xml: string) => xml.replace("<network", `<network connections='${this.interfaces}'`);
    return { ...results, texts: new Map([...results.texts].map(([name, xml]) => [name, counted(xml)])) };
  }
}

/** Runs `FleetPass` for one host, with guest ownership controlled by the test. */
export class PassFixture {
  readonly #directory = testDirectory();
  readonly #config = {
    ...defaultConfig,
    embedded: true,
    stateDir: this.#directory,
    policyPath: join(this.#directory, "p.cf"),
  };
  readonly hypervisor = new CountingHypervisor({ store: new StateStore(join(this.#directory, "embedded.json")) });
  readonly #pass: FleetPass;
  readonly #policy = new PolicyState();
  owned = false;

  constructor() {
    const view = () => ({ leaseRemainingMs: 1_000, guests: [] }) as unknown as HostView;
    this.#pass = new FleetPass({
      eventLog: { write() {} } as never,
      config: this.#config,
      home: { self: "h1" },
      protocol: { handle() {} },
      records: { get: () => undefined, guests: [] },
      recorder: { request() {}, onPolicyApplied() {} },
      hypervisors: {
        of: async () => this.hypervisor,
        hasMemory: () => false,
        connections: new HypervisorConnections({ config: this.#config, open: async () => this.hypervisor }),
      },
      policy: this.#policy,
      diskAccess: {} as never,
      pools: {} as never,
      domains: new DomainState(),
      ownership: { view, owns: () => this.owned, guest: () => undefined },
      startCheck: {
        addedDiskObstacle: () => expect.fail("these guests have no memory, so no disk is checked"),
        recordOf: () => undefined,
        waiver: () => undefined,
        awaitsRestore: () => false,
        isSuccessor: () => false,
        identified: (promise) => promise,
      },
      managed: { run: async () => new Map() },
    });
  }

  async run(...lines: readonly GuestLine[]): Promise<readonly PromiseReport[]> {
    await this.#promise(lines);
    return (await this.#pass.run()).promises;
  }

  /** Prepares a guest's start, as the protocol would request it. */
  async prepare(guest: string, ...lines: readonly GuestLine[]): Promise<void> {
    await this.#promise(lines);
    await this.#pass.prepare(guest);
  }

  /** Performs a step directly, as the protocol or an operator would. */
  async perform(step: StepInit): Promise<void> {
    await this.hypervisor.perform(stepOf(step));
  }

  async observe(): Promise<Observation> {
    return this.hypervisor.observe();
  }

  close(): void {}

  async #promise(lines: readonly GuestLine[]): Promise<void> {
    writeFileSync(this.#config.policyPath, fleetPolicy(lines));
    const { promises } = await loadPolicy({ files: [], config: this.#config });
    this.#policy.inForce = { ...this.#policy.inForce, promises };
  }
}
