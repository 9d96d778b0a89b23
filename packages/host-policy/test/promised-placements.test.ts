import { meaningAt, placeAt, suggestionsAt } from "@berth/policy";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { expect, it } from "vitest";
import { loadPolicy } from "../src/policy-load.ts";
import { promisedPlacements } from "../src/promised-placements.ts";

async function read(promises: string) {
  const text = `bundle agent main { vars: "dbs" slist => { "db1", "db2" }; classes: "ssd" expression => "any";
    guest_environments: ${promises.replaceAll(";", ', environment_host => "any", environment_type => "kvm";')} }
    body environment_resources cpus(n) { env_cpus => "$(n)"; }`;
  const load = await loadPolicy({
    files: ["/site.cf"],
    config: defaultConfig,
    openTexts: new Map([["/site.cf", text]]),
  });
  const places = Object.fromEntries([...promisedPlacements(load)].map(([{ name }, place]) => [name, place]));
  return { places, warnings: load.diagnostics.filter(({ severity }) => severity !== "info").map(({ code }) => code) };
}

it("reads every placement tag, using the classes of the promise's own bundle", async () => {
  const { places, warnings } = await read(
    '"a" meta => { "priority=0", "apart=x", "apart = y", "with=z", "prefer=ssd", "prefer=!ssd", "up=30", "agent_timeout=60", "team=7" };',
  );
  expect(warnings).toEqual([]);
  const wishes = { priority: 0, apart: ["x", "y"], with: ["z"], prefer: ["ssd", "!ssd"] };
  expect(places.a).toEqual({ wishes, preferred: ["ssd"], up: 30_000, definition: expect.any(String) });
});

it.each([
  "priority=100",
  "priority=high",
  "apart=",
  "with=a,b",
  "prefer=a|(",
  "prefer=",
  "up=-1",
  "agent_timeout=9",
  "agent_timeout=2m",
  "agent_timeout=86401",
])("warns of the invalid tag %s and ignores it", async (tag) => {
  expect(await read(`"a" meta => { "${tag}" };`)).toEqual({
    places: { a: { definition: expect.any(String) } },
    warnings: ["GUEST_META_INVALID"],
  });
});

it("orders a guest after all guests of a handle, including those promised only on other hosts", async () => {
  const { places, warnings } = await read('"web" depends_on => { "db" }; elsewhere:: "$(dbs)" handle => "db";');
  expect([places.web?.after, warnings]).toEqual([["db1", "db2"], []]);
});

it("ignores circular dependencies, unknown handles and guests that are promised down", async () => {
  const { places, warnings } =
    await read(`"a" handle => "a", depends_on => { "b" }; "b" handle => "b", depends_on => { "a" };
    "off" handle => "off", environment_state => "down"; "c" depends_on => { "a", "off", "typo" };`);
  expect([places.a?.after, places.b?.after, places.c?.after]).toEqual([undefined, undefined, ["a"]]);
  expect(warnings).toEqual(["POLICY_DEPENDS_IN_CIRCLE", "POLICY_DEPENDS_IN_CIRCLE", "POLICY_UNKNOWN_HANDLE"]);
});

it("changes the definition digest with the definition, but not with its line number", async () => {
  const digest = async (before: string, cpus: number) =>
    (await read(`${before}"a" environment_resources => cpus("${cpus}");`)).places.a?.definition;
  expect(await digest("\n", 1)).toBe(await digest("", 1));
  expect(await digest("", 2)).not.toBe(await digest("", 1));
});

it("suggests and documents the placement tags in an editor", () => {
  const text = 'bundle agent main { guest_environments: "a" meta => { "up=3", "apart=web" }; }';
  const [place, known] = [placeAt(text, text.indexOf("part")), { names: [], variables: new Map() }];
  expect(suggestionsAt(place, known).map(({ label }) => label)).toContain("priority=");
  expect(meaningAt(place, known)?.doc).toContain("different hosts");
});
