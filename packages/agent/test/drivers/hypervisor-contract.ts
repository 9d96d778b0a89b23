/**
 * The contract that every hypervisor driver must meet: for each kind of step and each start state, the resulting state
 * or error code. A suite calls {@link describeHypervisorContract} with its own host.
 */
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
import { testLives } from "./contract-lives.ts";
import { testUnknownState } from "./contract-unknown.ts";

export function describeHypervisorContract(
  title: string,
  startHost: () => Promise<ContractHost>,
  traits: ContractTraits = { guestsPowerOff: false },
): void {
  describe(title, () => {
    const ground = new ContractGround();
    beforeAll(() => ground.open(startHost));
    afterAll(() => ground.close());
    testSteps(ground);
    if (traits.inCloud !== true && traits.inVsphere !== true) testNetworkSteps(ground);
    if (traits.inCloud !== true) testDefinitions(ground, traits);
    testLives(ground, traits);
    testUnknownState(ground);
  });
}

/**
 * Returns the expected results on this host. A step that its hypervisor does not support fails for every existing
 * guest.
 */
function expectedHere(ground: ContractGround, kind: string, expected: Readonly<Record<StartState, string>>) {
  const isRefused = ground.host.refuses?.[kind] !== undefined;
  const own = ground.host.differs?.[kind];
  const outcome = (state: StartState) =>
    own?.[state] ?? (isRefused && state !== "absent" ? "OPERATION_FAILED" : expected[state]);
  return Object.fromEntries(ground.states.map((state) => [state, outcome(state)]));
}

function testSteps(ground: ContractGround): void {
  for (const [kind, stepFor, expected] of guestCells) {
    test(`${kind} gives the expected result from each start state, and can be repeated`, async () => {
      const outcomes = await Promise.all(
        ground.states.map(async (state, index) => {
          const name = `${kind.replaceAll(" ", "-")}-${index}`;
          await ground.arrange(name, state);
          const step = stepFor(name);
          const look = async () => inWords(await ground.domainNamed(name));
          const first = await ground.outcomeOf(step, look);
          const repeated = await ground.outcomeOf(step, look);
          await ground.remove(name);
          return [state, first, repeated] as const;
        }),
      );
      const here = expectedHere(ground, kind, expected);
      expect(Object.fromEntries(outcomes.map(([state, first]) => [state, first]))).toEqual(here);
      expect(Object.fromEntries(outcomes.map(([state, , repeated]) => [state, repeated]))).toEqual(here);
    });
  }

  test("define-domain makes a guest persistent from any start state, without changing its power state", async () => {
    const outcomes = await Promise.all(
      ground.states.map(async (state, index) => {
        const name = `define-${index}`;
        await ground.arrange(name, state);
        const uuid = (await ground.domainNamed(name))?.uuid;
        const xml = ground.host.guestXml(name, { vcpusMaximum: 2, ...(uuid !== undefined && { uuid }) });
        await ground.perform({ kind: "define-domain", domain: name, xml });
        const after = await ground.domainNamed(name);
        await ground.remove(name);
        return [state, inWords(after)] as const;
      }),
    );
    expect(Object.fromEntries(outcomes)).toEqual(
      expectedHere(ground, "define-domain", { ...same, absent: "off", transient: "running" }),
    );
  });
}

function testNetworkSteps(ground: ContractGround): void {
  for (const [kind, stepFor, expected] of networkCells) {
    test(`${kind} gives the expected result from each start state, and can be repeated`, async () => {
      const outcomes: [string, string][] = [];
      const repeats: [string, string][] = [];
      for (const [index, state] of networkStates.entries()) {
        const name = `${kind}-${index}`;
        await ground.arrangeNetwork(name, state);
        const look = () => ground.networkInWords(name);
        outcomes.push([state, await ground.outcomeOf(stepFor(name), look)]);
        repeats.push([state, await ground.outcomeOf(stepFor(name), look)]);
        await ground.perform({ kind: "stop-network", network: name });
        await ground.perform({ kind: "undefine-network", network: name });
      }
      const here =
        kind === "undefine-network" ? { ...expected, active: ground.host.undefineOfActiveNetwork } : expected;
      expect(Object.fromEntries(outcomes)).toEqual(here);
      expect(Object.fromEntries(repeats)).toEqual(here);
    });
  }
}
