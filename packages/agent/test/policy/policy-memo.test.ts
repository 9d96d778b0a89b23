import { utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readHostFacts } from "@berth/host-policy/host-facts/host-facts";
import { loadPolicy } from "@berth/host-policy/policy-load";
import { PolicyMemo } from "@berth/host-policy/policy-memo";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { beforeEach, expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { VersionDaemon } from "../drivers/version-daemon.ts";

let directory: string;
let memo: PolicyMemo;
beforeEach(() => {
  directory = testDirectory();
  memo = new PolicyMemo();
});

const policy = (body: string) => `body common control { bundlesequence => { "x" }; }
bundle agent x
{
${body}
}
`;
const write = (name: string, text: string) => {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
};
const load = (file: string, classes: string[] = [], config = defaultConfig) =>
  loadPolicy({ files: [file], config, classes }, memo);

test("returns the cached load for an unchanged policy", async () => {
  const file = write("p.cf", policy('reports: "hello";'));
  expect(await load(file)).toBe(await load(file));
});

test.each([
  ["kvm_host", 'reports: kvm_host:: "here";'],
  ["hypervisor_kvm", 'reports: hypervisor_kvm:: "here";'],
  ["a pattern", 'reports: "here" if => classmatch("hypervisor.*");'],
])("probes the hypervisors if the policy uses one of their classes: %s", async (_title, body) => {
  const config = { ...defaultConfig, embedded: true };
  expect((await load(write("p.cf", policy(body)), [], config)).reports).toEqual(["here"]);
});

test("reloads a changed file even if its size and modification time are the same", async () => {
  const file = write("p.cf", policy('reports: "one";'));
  const when = new Date(1_700_000_000_000);
  utimesSync(file, when, when);
  expect((await load(file)).reports).toEqual(["one"]);
  write("p.cf", policy('reports: "two";'));
  utimesSync(file, when, when);
  expect((await load(file)).reports).toEqual(["two"]);
});

test("reloads when a file that the policy reads or tests for changes or appears", async () => {
  const data = join(directory, "data");
  const file = write(
    "p.cf",
    policy(`vars: "v" string => readfile("${data}", 100); classes: "there" expression => fileexists("${data}");
reports: there:: "$(v)"; !there:: "none";`),
  );
  expect((await load(file)).reports).toEqual(["none"]);
  write("data", "first");
  expect((await load(file)).reports).toEqual(["first"]);
  write("data", "second");
  expect((await load(file)).reports).toEqual(["second"]);
});

test("evaluates again for different classes or settings", async () => {
  const file = write("p.cf", policy('reports: red:: "red"; blue:: "blue";'));
  expect((await load(file, ["red"])).reports).toEqual(["red"]);
  expect((await load(file, ["blue"])).reports).toEqual(["blue"]);
  expect((await load(file, [], { ...defaultConfig, classes: ["red"] })).reports).toEqual(["red"]);
});

test("a policy that runs commands is evaluated every time", async () => {
  const file = write(
    "p.cf",
    policy('vars: "v" string => execresult("/bin/cat /proc/sys/kernel/random/uuid", "noshell"); reports: "$(v)";'),
  );
  const config = { ...defaultConfig, allowExecresult: true };
  expect((await load(file, [], config)).reports).not.toEqual((await load(file, [], config)).reports);
});

test("keeps a hypervisor's classes while its daemon is restarting", async () => {
  await using daemon = await VersionDaemon.start(join(directory, "sock"), 9_000_000);
  const config = { ...defaultConfig, uris: { test: `test:///default?socket=${join(directory, "sock")}` } };
  const file = write("p.cf", policy('reports: test_host.libvirt_9_0_0:: "there"; !test_host:: "not there";'));
  for (let pass = 0; pass < 2; pass += 1) expect((await load(file, [], config)).reports).toEqual(["there"]);
  await daemon.close();
  expect((await load(file, [], config)).reports).toEqual(["there"]);
  expect((await loadPolicy({ files: [file], config }, new PolicyMemo())).reports).toEqual(["not there"]);
  const known = new PolicyMemo({ hypervisors: ["test"] });
  expect((await loadPolicy({ files: [file], config }, known)).reports).toEqual([]);
});

test.each([
  ["reports: \"<timer name='rtc'/> update now\";", false],
  ['reports: Monday|Hr03:: "x";', false],
  ['reports: Min05_10:: "x";', true],
  ['vars: "m" string => "M"; reports: "x" if => "$(m)in05";', true],
  ['reports: "x" if => classmatch("Q.");', true],
  ['reports: "$(sys.date)";', true],
  ['vars: "t" int => now();', true],
])("the policy %s is evaluated again in the next minute: %s", async (body, isRepeated) => {
  const files = [write("p.cf", policy(body))];
  const { localTime } = readHostFacts(directory, { hypervisors: [] });
  const at = (minute: number) =>
    loadPolicy({ files, config: defaultConfig, facts: { localTime: { ...localTime, minute } } }, memo);
  expect((await at(1)) !== (await at(2))).toBe(isRepeated);
});
