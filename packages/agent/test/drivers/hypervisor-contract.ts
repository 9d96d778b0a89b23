/** The contract of every hypervisor driver: the resulting state or error code for each step and start state. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import {
  ContractGround,
  type ContractHost,
  type ContractTraits,
  networkStates,
  type StartState,
} from "../../../../test/support/drivers/contract-host.ts";
import { inWords } from "../../../../test/support/drivers/domain-words.ts";
import { guestCells, networkCells, same } from "./contract-cells.ts";
import { testDefinitions } from "./contract-definitions.ts";
import { testLifecycle } from "./contract-lifecycle.ts";
import { testUnknownState } from "./contract-unknown.ts";

export function describeHypervisorContract(
  title: string,
  startHost: () => Promise<ContractHost>,
  traits: ContractTraits = { guestsPowerOff: false },
): void {
  describe(title, () => {
    const fixture = new ContractGround();
    beforeAll(() => fixture.open(startHost));
    afterAll(() => fixture.close());
    testSteps(fixture);
    if (traits.inCloud !== true && traits.inVsphere !== true) testNetworkSteps(fixture);
    if (traits.inCloud !== true) testDefinitions(fixture, traits);
    testLifecycle(fixture, traits);
    testUnknownState(fixture);
  });
}

/** A step that this host's hypervisor does not support fails for every existing guest. */
function expectedHere(fixture: ContractGround, kind: string, expected: Readonly<Record<StartState, string>>) {
  const isRefused = fixture.host.refuses?.[kind] !== undefined;
  const own = fixture.host.differs?.[kind];
  const outcome = (state: StartState) =>
    own?.[state] ?? (isRefused && state !== "absent" ? "OPERATION_FAILED" : expected[state]);
  return Object.fromEntries(fixture.states.map((state) => [state, outcome(state)]));
}

function testSteps(fixture: ContractGround): void {
  for (const [kind, stepFor, expected] of guestCells) {
    test(`${kind} gives the expected result from each start state, and can be repeated`, async () => {
      const outcomes = await Promise.all(
        fixture.states.map(async (state, index) => {
          const name = `${kind.replaceAll(" ", "-")}-${index}`;
          await fixture.arrange(name, state);
          const step = stepFor(name);
          const readState = async () => inWords(await fixture.domainNamed(name));
          const first = await fixture.outcomeOf(step, readState);
          const repeated = await fixture.outcomeOf(step, readState);
          await fixture.remove(name);
          return [state, first, repeated] as const;
        }),
      );
      const here = expectedHere(fixture, kind, expected);
      expect(Object.fromEntries(outcomes.map(([state, first]) => [state, first]))).toEqual(here);
      expect(Object.fromEntries(outcomes.map(([state, , repeated]) => [state, repeated]))).toEqual(here);
    });
  }

  test("define-domain makes a guest persistent from any start state, without changing its power state", async () => {
    const outcomes = await Promise.all(
      fixture.states.map(async (state, index) => {
        const name = `define-${index}`;
        await fixture.arrange(name, state);
        const uuid = (await fixture.domainNamed(name))?.uuid;
        const xml = fixture.host.guestXml(name, { vcpusMaximum: 2, ...(uuid !== undefined && { uuid }) });
        await fixture.perform({ kind: "define-domain", domain: name, xml });
        const after = await fixture.domainNamed(name);
        await fixture.remove(name);
        return [state, inWords(after)] as const;
      }),
    );
    expect(Object.fromEntries(outcomes)).toEqual(
      expectedHere(fixture, "define-domain", { ...same, absent: "off", transient: "running" }),
    );
  });
}

function testNetworkSteps(fixture: ContractGround): void {
  for (const [kind, stepFor, expected] of networkCells) {
    test(`${kind} gives the expected result from each start state, and can be repeated`, async () => {
      const outcomes: [string, string][] = [];
      const repeats: [string, string][] = [];
      for (const [index, state] of networkStates.entries()) {
        const name = `${kind}-${index}`;
        await fixture.arrangeNetwork(name, state);
        const readState = () => fixture.networkInWords(name);
        outcomes.push([state, await fixture.outcomeOf(stepFor(name), readState)]);
        repeats.push([state, await fixture.outcomeOf(stepFor(name), readState)]);
        await fixture.perform({ kind: "stop-network", network: name });
        await fixture.perform({ kind: "undefine-network", network: name });
      }
      const here =
        kind === "undefine-network" ? { ...expected, active: fixture.host.undefineOfActiveNetwork } : expected;
      expect(Object.fromEntries(outcomes)).toEqual(here);
      expect(Object.fromEntries(repeats)).toEqual(here);
    });
  }
}
