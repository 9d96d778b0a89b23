/** Tests that a policy is eventually applied in full, even if some of its state files cannot be written for a while. */

import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisedGuestsPath, readPromisedGuests, writePromisedGuests } from "@berth/fleet/store/promised-guests-file";
import { defaultAgentConfig } from "@berth/runtime/config/agent-config";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { beforeEach, expect, test, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { PolicyService } from "../../src/converge/policy-service.ts";
import { HostHypervisors } from "../../src/guests/host-hypervisors.ts";
import { knownTypesPath } from "../../src/guests/known-types.ts";
import { hostContext } from "../core/host-context.ts";
import { fleetPolicy } from "./fleet-policy.ts";

let directory = "";
beforeEach(() => {
  directory = testDirectory();
  const lines = [{ name: "web1", type: "test", state: "running", resources: { env_memory: "512000" } }];
  writeFileSync(join(directory, "promises.cf"), fleetPolicy(lines));
});

function service() {
  const submitted: string[][] = [];
  const problems: string[] = [];
  const changed = vi.fn();
  const config = {
    ...defaultConfig,
    stateDir: directory,
    policyPath: join(directory, "promises.cf"),
    allowExecresult: true,
  };
  const context = { ...hostContext(), config };
  context.events.on("policy-changed", changed);
  const policyService = new PolicyService({
    ...context,
    agent: defaultAgentConfig(directory),
    eventLog: { write: ({ code }) => problems.push(code) },
    protocol: { handle: (event) => event.kind === "policy" && submitted.push(event.guests.map(({ guest }) => guest)) },
    hypervisors: new HostHypervisors(context),
    managed: { prepare: async () => {} },
    records: { get: () => undefined, guests: [] },
    startCheck: { recordToClaim: () => undefined, identified: (promise) => promise },
  });
  return { parts: policyService, told: submitted, problems, changed };
}

test("retries a failed write of the promised guest names at the next reload, although the policy is unchanged", async () => {
  const { parts: policyService, told: submitted, problems } = service();
  mkdirSync(`${promisedGuestsPath(directory)}.new`);
  await policyService.reload();
  expect(problems).toContain("POLICY_PROBLEM");
  expect(submitted).toEqual([["web1"]]);
  expect(readPromisedGuests(directory)).toEqual({ kind: "absent" });
  rmSync(`${promisedGuestsPath(directory)}.new`, { recursive: true, force: true });
  await policyService.reload();
  expect(readPromisedGuests(directory)).toEqual({ kind: "known", guests: ["web1"] });
  expect(submitted).toEqual([["web1"]]);
});

test("submits the promised guests at the next reload if the hypervisor type could not be persisted before", async () => {
  const { parts: policyService, told: submitted } = service();
  mkdirSync(`${knownTypesPath(directory)}.new`);
  await policyService.reload();
  expect(submitted).toEqual([]);
  rmSync(`${knownTypesPath(directory)}.new`, { recursive: true, force: true });
  await policyService.reload();
  expect(submitted).toEqual([["web1"]]);
  expect(readFileSync(knownTypesPath(directory), "utf8")).toBe("test\n");
});

test("replaces the guest names of an earlier agent run, even if nothing is promised any more", async () => {
  writePromisedGuests(directory, ["old1"]);
  writeFileSync(
    join(directory, "promises.cf"),
    'body common control { bundlesequence => { "x" }; } bundle agent x { }',
  );
  await service().parts.reload();
  expect(readPromisedGuests(directory)).toEqual({ kind: "known", guests: [] });
});

test("a policy that runs commands gets a new generation only if its promises change", async () => {
  const answer = join(directory, "answer");
  writeFileSync(answer, "running");
  const line = fleetPolicy([{ name: "web1", type: "test", state: "$(answer)" }]);
  const command = `vars: "answer" string => execresult("/bin/cat ${answer}", "noshell");`;
  writeFileSync(join(directory, "promises.cf"), line.replace("guest_environments:", `${command}\n$&`));
  const { parts: policyService, changed } = service();
  for (let pass = 0; pass < 3; pass += 1)
    expect(await policyService.reload()).toMatchObject({ generation: 1, bad: false });
  expect(changed).toHaveBeenCalledTimes(1);
  writeFileSync(answer, "down");
  expect(await policyService.reload()).toMatchObject({ generation: 2, promises: [{ state: "down" }] });
  expect(changed).toHaveBeenCalledTimes(2);
});

test("two concurrent reloads put the policy in force once", async () => {
  const { parts: policyService, problems, changed } = service();
  await Promise.all([policyService.reload(), policyService.reload()]);
  expect(problems.filter((code) => code === "POLICY_IN_FORCE")).toHaveLength(1);
  expect(changed).toHaveBeenCalledOnce();
});
