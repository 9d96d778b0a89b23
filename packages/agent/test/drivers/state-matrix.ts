/**
 * Tests every promised state from every start state, for guests and networks: the state after one convergence run, that
 * a second run does and reports nothing, and that unpromised guests are unchanged.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { HypervisorOpener } from "@berth/drivers/driver-table";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import { type BerthConfig, defaultConfig } from "@berth/runtime/config/berth-config";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import {
  type ContractHost,
  type ContractTraits,
  type StartState,
  statesOf,
  stepOf,
} from "../../../../test/support/drivers/contract-host.ts";
import { inWords } from "../../../../test/support/drivers/domain-words.ts";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";
import { BerthHost } from "../../src/converge/converge.ts";
import type { PassReport } from "../../src/converge/pass-report.ts";
import { fleetPolicy, type GuestLine } from "../policy/fleet-policy.ts";
import {
  type AttributeSupport,
  type AttributeTrial,
  attributeSupport,
  attributeTrials,
  checkOrRecordSupport,
} from "./support-record.ts";

export interface MatrixHost extends ContractHost {
  readonly type: "kvm" | "test" | "xen" | "zone" | "esx" | "ec2";
  /** @default the driver that the configuration selects */
  readonly openHypervisor?: HypervisorOpener;
  readonly config: Partial<BerthConfig>;
  /** The host's name in the support table. @default its type */
  readonly supportName?: string;
  /** The minimal resources of a promise without XML. @default only a memory size */
  readonly resources?: Readonly<Record<string, string>>;
  /** An image that a new guest can start from. @default a qcow2 file */
  readonly baseline?: string;
  /** A network that guests can be connected to. @default "lab" */
  readonly network?: string;
}

const promisedStates = ["create", "running", "suspended", "down", "delete"] as const;
type PromisedState = (typeof promisedStates)[number];

const allTo = (state: string): Readonly<Record<StartState, string>> => ({
  absent: state,
  off: state,
  running: state,
  paused: state,
  transient: state,
  "managed save": state,
  crashed: state,
});

const expectedGuests: Readonly<Record<PromisedState, Readonly<Record<StartState, string>>>> = {
  create: allTo("running"),
  running: allTo("running"),
  suspended: allTo("paused"),
  // An absent guest, or one with a managed save image, already counts as down.
  down: { ...allTo("off"), absent: "absent", "managed save": "off saved" },
  delete: allTo("absent"),
};

const networkStates = ["absent", "inactive", "active", "transient"] as const;
type NetworkState = (typeof networkStates)[number];
const expectedNetworks: Readonly<Record<Exclude<PromisedState, "suspended">, Readonly<Record<NetworkState, string>>>> =
  {
    create: { absent: "active", inactive: "active", active: "active", transient: "active" },
    running: { absent: "active", inactive: "active", active: "active", transient: "active" },
    down: { absent: "absent", inactive: "inactive", active: "inactive", transient: "inactive" },
    delete: { absent: "absent", inactive: "absent", active: "absent", transient: "absent" },
  };

const opener = ({ openHypervisor }: MatrixHost) => (openHypervisor === undefined ? {} : { openHypervisor });

export function describeStateMatrix(
  title: string,
  startHost: () => Promise<MatrixHost>,
  { inCloud = false, inVsphere = false }: Pick<ContractTraits, "inCloud" | "inVsphere"> = {},
): void {
  describe(title, () => {
    let host: MatrixHost;
    let hypervisor: Hypervisor;
    const directory = suiteDirectory();
    let berth: BerthHost;
    let config: BerthConfig;

    beforeAll(async () => {
      host = await startHost();
      hypervisor = await host.open();
      config = { ...defaultConfig, stateDir: join(directory, "state"), shutdownTimeoutMs: 200, ...host.config };
      berth = new BerthHost({ config, ...opener(host) });
    });
    afterAll(async () => {
      await berth?.close();
      await hypervisor?.close();
      await host?.close();
    });

    async function converge(lines: readonly GuestLine[], on = berth, dryRun = false): Promise<PassReport> {
      const file = join(directory, "policy.cf");
      writeFileSync(file, fleetPolicy(lines));
      return on.converge({ files: [file], ignoreLocks: true, dryRun });
    }

    async function arrange(name: string, state: StartState): Promise<void> {
      if (state === "absent") return;
      if (state === "transient") return host.arrangeTransient?.(name);
      await hypervisor.perform(stepOf({ kind: "define-domain", domain: name, xml: host.guestXml(name) }));
      if (state === "off") return;
      const paused = state === "paused";
      await hypervisor.perform(stepOf({ kind: "start-domain", domain: name, paused, discardSave: false }));
      if (state === "managed save") await host.arrangeManagedSave?.(name);
      if (state === "crashed") await host.arrangeCrashed(name);
    }

    async function arrangeNetwork(network: string, state: NetworkState): Promise<void> {
      if (state === "absent") return;
      if (state === "transient") return host.arrangeTransientNetwork?.(network);
      await hypervisor.perform(stepOf({ kind: "define-network", network, xml: host.networkXml(network) }));
      if (state === "active") await hypervisor.perform(stepOf({ kind: "start-network", network }));
    }

    async function removeGuests(names: readonly string[]): Promise<void> {
      for (const domain of names) {
        await hypervisor.perform(stepOf({ kind: "destroy-domain", domain }));
        await hypervisor.perform(stepOf({ kind: "undefine-domain", domain }));
      }
    }

    const states: Record<string, string> = {};
    for (const promised of promisedStates) {
      test(`${promised} is reached from every start state, and a second run does nothing`, async () => {
        const starts = statesOf(host);
        const names = starts.map((_, index) => `${promised}-${index}`);
        const arrangements = starts.map((state, index) => () => arrange(names[index] ?? "", state));
        // vcsim lists a machine without a name while it creates it, and Berth creates no guest beside such a machine.
        if (inVsphere) for (const each of arrangements) await each();
        else await Promise.all(arrangements.map((each) => each()));
        const bystander = `${promised}-bystander`;
        await arrange(bystander, "paused");
        const lines = names.map(
          (name): GuestLine => ({
            name,
            type: host.type,
            state: promised,
            resources: { env_spec: host.guestXml(name) },
          }),
        );
        const first = await converge(lines);
        expect(first.promises.filter(({ outcome }) => outcome === "failed")).toEqual([]);
        const domains = new Map((await hypervisor.observe()).domains.map((domain) => [domain.name, domain]));
        const reached = starts.map((state, index) => [state, inWords(domains.get(names[index] ?? ""))]);
        expect(Object.fromEntries(reached)).toEqual(
          Object.fromEntries(starts.map((state) => [state, expectedGuests[promised][state]])),
        );
        expect(inWords(domains.get(bystander))).toBe("paused");
        states[promised] = inWords(domains.get(names[starts.indexOf("running")] ?? ""));
        expectQuiet(await converge(lines));
        await removeGuests([...names, bystander]);
      });
    }

    test("states and attributes behave as docs/policy.md documents for the type", async ({ skip }) => {
      if (Object.keys(states).length < promisedStates.length) skip("needs the tests of all states");
      const { supportName = host.type, resources = { env_memory: "1048576" } } = host;
      const { baseline = "/images/base.qcow2", network = "lab" } = host;
      const plan = (trial: AttributeTrial) =>
        converge([{ name: "attributes", type: host.type, state: "create", ...trial }], berth, true);
      const attributes: Record<string, AttributeSupport> = {};
      const trials = attributeTrials({ resources, baseline, network, spec: host.guestXml("attributes") });
      for (const [name, [without, withAttribute]] of trials)
        attributes[name] = attributeSupport(await plan(without), await plan(withAttribute));
      checkOrRecordSupport(supportName, { states, attributes });
    });

    // The remaining tests assume host-local guests and networks. Cloud and vSphere guests have their own tests.
    if (inCloud || inVsphere) return;

    for (const promised of ["create", "running", "down", "delete"] as const) {
      test(`a network reaches ${promised} from every start state, and a second run does nothing`, async () => {
        const names = networkStates.map((_, index) => `n-${promised}-${index}`);
        for (const [index, state] of networkStates.entries()) await arrangeNetwork(names[index] ?? "", state);
        const lines = names.map(
          (name): GuestLine => ({
            name,
            type: `${host.type}_net`,
            state: promised,
            resources: { env_spec: host.networkXml(name) },
          }),
        );
        const first = await converge(lines);
        expect(first.promises.filter(({ outcome }) => outcome === "failed")).toEqual([]);
        const networks = new Map((await hypervisor.observe()).networks.map((network) => [network.name, network]));
        const reached = networkStates.map((state, index) => {
          const network = networks.get(names[index] ?? "");
          if (network === undefined) return [state, "absent"];
          const autostart = network.autostart === network.active ? "" : " with the wrong autostart";
          return [
            state,
            `${network.active ? "active" : "inactive"}${network.persistent ? "" : " transient"}${autostart}`,
          ];
        });
        expect(Object.fromEntries(reached)).toEqual(expectedNetworks[promised]);
        expectQuiet(await converge(lines));
        for (const network of names) {
          await hypervisor.perform(stepOf({ kind: "stop-network", network }));
          await hypervisor.perform(stepOf({ kind: "undefine-network", network }));
        }
      });
    }

    test.each([
      ["down", ["off", "off", "absent"]],
      ["suspended", ["paused", "paused", "absent"]],
    ] as const)(
      "guests promised create or running go %s, as configured, if their class is undefined",
      async (notOwnedState, expected) => {
        const names = ["elsewhere-create", "elsewhere-running", "elsewhere-absent"];
        await arrange("elsewhere-create", "running");
        await arrange("elsewhere-running", "paused");
        await using other = new BerthHost({ config: { ...config, notOwnedState }, ...opener(host) });
        const lines = names.map(
          (name, index): GuestLine => ({
            name,
            type: host.type,
            state: index === 1 ? "running" : "create",
            host: "no_such_class",
            resources: { env_spec: host.guestXml(name) },
          }),
        );
        await converge(lines, other);
        const domains = new Map((await hypervisor.observe()).domains.map((domain) => [domain.name, domain]));
        expect(names.map((name) => inWords(domains.get(name)))).toEqual(expected);
        expectQuiet(await converge(lines, other));
        await removeGuests(names);
      },
    );

    test("a failing guest does not affect the others, and its reason names the cause", async () => {
      const lines = ["bad-machine", "good-1", "good-2"].map(
        (name): GuestLine => ({
          name,
          type: host.type,
          state: "create",
          resources: {
            env_spec: host.guestXml(
              name,
              name === "bad-machine" ? { uuid: "11111111-2222-4333-8444-555555555555" } : {},
            ),
          },
        }),
      );
      await hypervisor.perform(
        stepOf({
          kind: "define-domain",
          domain: "uuid-owner",
          xml: host.guestXml("uuid-owner", { uuid: "11111111-2222-4333-8444-555555555555" }),
        }),
      );
      const report = await converge(lines);
      expect(report.counts).toMatchObject({ failed: 1, repaired: 2 });
      const failed = report.promises.find(({ outcome }) => outcome === "failed");
      expect(failed).toMatchObject({ name: "bad-machine", reason: expect.stringContaining("uuid-owner") });
      await removeGuests(["uuid-owner", "bad-machine", "good-1", "good-2"]);
    });
  });
}

export function expectQuiet(report: PassReport): void {
  const notQuiet = report.promises.filter(
    ({ outcome, steps, pending }) => outcome !== "kept" || steps.length > 0 || pending.length > 0,
  );
  expect(notQuiet).toEqual([]);
}
