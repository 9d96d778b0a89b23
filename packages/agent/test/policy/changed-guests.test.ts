import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { changedGuests } from "@berth/host-policy/changed-guests";
import { loadPolicy } from "@berth/host-policy/policy-load";
import { PolicyMemo } from "@berth/host-policy/policy-memo";
import { promisedMemoryKib } from "@berth/host-policy/promised-definition";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { fleetPolicy, type GuestLine } from "./fleet-policy.ts";

const guest = (name: string, memory = 65536, type = "test") => ({
  name,
  type,
  state: "running",
  resources: { env_spec: `<domain type='test'><name>${name}</name><memory>${memory}</memory></domain>` },
});

function load(lines: readonly GuestLine[], memo?: PolicyMemo) {
  const stateDir = testDirectory();
  const policyPath = join(stateDir, "promises.cf");
  writeFileSync(policyPath, fleetPolicy(lines));
  return loadPolicy({ files: [], config: { ...defaultConfig, stateDir, policyPath } }, memo);
}

it("names the guests that a policy adds or changes, and not those that only stand elsewhere", async () => {
  const { promises } = await load([guest("a"), guest("b")]);
  const changed = async (...lines: GuestLine[]) => changedGuests(promises, (await load(lines)).promises);
  expect(await changed(guest("new"), guest("a"), guest("b", 131072))).toEqual(["new", "b"]);
  expect(await changed(guest("a"), { name: "lan", type: "test_net", state: "down" })).toBeUndefined();
});

it("checks a definition again if its text or its promise's type has changed, and repeats its errors", async () => {
  const memo = new PolicyMemo();
  await load([guest("a"), guest("b"), guest("c")], memo);
  for (const _ of [1, 2]) {
    const { promises, diagnostics } = await load([guest("a"), guest("b", 131072), guest("c", 65536, "kvm")], memo);
    expect(promises.map((each) => each.kind === "guest" && promisedMemoryKib(each))).toEqual([
      65536,
      131072,
      undefined,
    ]);
    expect(diagnostics.map(({ code }) => code)).toContain("SPEC_TYPE_DIFFERS");
  }
});
