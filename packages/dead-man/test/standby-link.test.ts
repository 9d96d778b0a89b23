import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AgentError } from "@berth/runtime/agent-error";
import { acquireFileLock } from "@berth/runtime/state/file-lock";
import { expect, test } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { ownProcess, processScope } from "../src/agent-on-duty.ts";
import { guestsDown } from "../src/standby/guest-watch.ts";
import { announceWaiter } from "../src/standby/replica-waiter.ts";
import { StandbyFiles } from "../src/standby/standby-files.ts";
import { StandbyLink } from "../src/standby/standby-link.ts";
import { unitStateOf } from "../src/standby/unit-state.ts";

const charter = { votes: { cfg: 1, hosts: [] }, guests: [] };
/** A process with another start time is one that has ended. */
const crashed = { pid: process.pid, startTicks: 1 };
const lockOf = (started: string) => JSON.stringify({ pid: process.pid, started });

function afterCrash(isEnabled = true, unit: string | null = null) {
  const directory = testDirectory();
  const paths = { runDir: directory, stateDir: directory };
  const files = new StandbyFiles(paths);
  mkdirSync(join(directory, "store"));
  writeFileSync(files.lockPath, lockOf("1"));
  files.write("agent", { ...crashed, scope: processScope() });
  files.write("charter", charter);
  return { directory, paths, files, link: new StandbyLink(files, isEnabled, unit) };
}

test("the charter stays valid while the next agent opens the store, and that agent inherits it", async () => {
  const { files, link } = afterCrash();
  link.announce();
  await acquireFileLock(files.lockPath);
  expect(files.knownStoreUser()).toEqual(ownProcess());
  expect(files.readAgent()).toMatchObject(crashed);
  expect(link.takeOver()).toMatchObject(charter);
  expect(files.readAgent()).toMatchObject(ownProcess());
});

test.each<[string, (scene: ReturnType<typeof afterCrash>) => unknown]>([
  ["an earlier release has locked the store", ({ files }) => writeFileSync(files.lockPath, lockOf("2"))],
  ["an earlier release has run and stopped", ({ files }) => rmSync(files.lockPath)],
  ["the store was moved away", ({ directory }) => rmSync(join(directory, "store"), { recursive: true })],
  ["its agent ran in another boot or namespace", ({ files }) => files.write("agent", { ...crashed, scope: "other" })],
])("the charter is void if %s", (_, change) => {
  const scene = afterCrash();
  change(scene);
  expect(scene.files.knownStoreUser()).toBeUndefined();
  scene.link.announce();
  expect(scene.link.takeOver()).toBeUndefined();
});

test.each(["STORE_CORRUPT", "STORE_SET_BACK"] as const)("an agent that fails with %s withdraws the votes", (code) => {
  const { files, link } = afterCrash();
  link.announce();
  link.onFailure(new AgentError(code, "refused"));
  expect(files.read("charter")).toEqual({ version: 1, guests: [] });
});

test("an agent that fails with a bug hands over at once, and keeps the votes", () => {
  const { files, link } = afterCrash();
  link.announce();
  link.takeOver();
  link.onFailure(new TypeError("bug"));
  expect(files.readAgent()?.hasEnded).toBe(true);
  expect(files.read("charter")).toMatchObject(charter);
});

test.each([true, false])(
  "nothing is left for a standby after a planned stop without a unit, or if it is disabled (%s)",
  (isEnabled) => {
    const { files, link } = afterCrash(isEnabled);
    link.announce();
    link.takeOver();
    if (isEnabled) link.onStop(false);
    link.publish("charter", charter);
    expect([files.readAgent(), files.read("charter")]).toEqual([undefined, undefined]);
  },
);

test("a planned stop of the unit leaves a valid charter, which stays current until the agent exits", async () => {
  const { files, link } = afterCrash(true, "berth-agent.service");
  link.announce();
  link.takeOver();
  link.onStop(false);
  link.publish("charter", { guests: [] });
  rmSync(files.lockPath);
  await link.beforeExit();
  expect(files.readAgent()).toMatchObject({ unit: "berth-agent.service", wasStopped: true });
  expect(files.read("charter")).toEqual({ version: 1, guests: [] });
  expect(existsSync(files.lockPath)).toBe(true);
});

test("the final stop of the unit leaves nothing for a standby", () => {
  const { files, link } = afterCrash(true, "berth-agent.service");
  link.announce();
  link.takeOver();
  link.onStop(true);
  expect(files.readAgent()).toBeUndefined();
  expect(files.read("charter")).toBeUndefined();
});

test.each([
  ["ActiveState=activating\nJob=\n", "wanted"],
  ["ActiveState=inactive\nJob=812\n", "wanted"],
  ["ActiveState=inactive\nJob=\n", "stopped"],
  ["ActiveState=failed\nJob=\n", "stopped"],
  ["ActiveState=deactivating\nJob=812\n", "unknown"],
  ["", "unknown"],
])("a unit with the properties %j counts as %s", (properties, state) => {
  expect(unitStateOf(properties)).toBe(state);
});

test("a charter that cannot be replaced is removed, and written later", () => {
  const { directory, files, link } = afterCrash();
  link.announce();
  link.takeOver();
  mkdirSync(join(directory, "standby-charter.new"));
  link.publish("charter", { guests: [] });
  expect(files.read("charter")).toBeUndefined();
  rmSync(join(directory, "standby-charter.new"), { recursive: true });
  link.retryWrites();
  expect(files.read("charter")).toEqual({ version: 1, guests: [] });
});

test("a guest is down if it is off or paused or its writes wait, but not if it is remote or unknown", async () => {
  const { files, paths } = afterCrash();
  const states = { a: "off", b: "paused", c: "running", d: "running", e: "unknown", f: "off" } as const;
  files.write("charter", { guests: Object.keys(states).map((guest) => ({ guest, uuid: "", successors: [] })) });
  files.write("guests", { remote: ["f"], replicas: ["c", "d"].map((guest) => ({ guest, resource: `r-${guest}` })) });
  announceWaiter(paths, "r-c");
  const poll = async () => Object.entries(states).map(([guest, state]) => ({ guest, state }));
  expect([...(await guestsDown(files, async () => ({ poll })))]).toEqual(["a", "b", "c"]);
});
