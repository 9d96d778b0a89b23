/** Several administrators change one policy. Only h1 has the fleet key. The tests depend on their order. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { embeddedHosts, thisCheckout } from "../../support/embedded-hosts.ts";
import { suiteDirectory } from "../../support/test-directory.ts";

vi.setConfig({ testTimeout: 300_000 });

const { found, berth, guestHosts } = embeddedHosts(["db1", "web1"]);
const copy = join(suiteDirectory(), "copy");
const policy = (host: string, ...args: string[]) => berth(host, "policy", ...args);
const items = (host: string, ...args: string[]) => JSON.parse(policy(host, ...args, "-o", "json")).items;
const edit = (host: string, script: string) => {
  vi.stubEnv("VISUAL", `sed -i '${script}'`);
  return policy(host, "edit", "--operator", "editor");
};

afterEach(() => vi.unstubAllEnvs());

test("a host without the key edits the policy, and it and the signer audit that", async () => {
  await found(thisCheckout, "lan", { sign_for_members: true });
  policy("h1", "push", "--wait");
  policy("h3", "pull", copy);
  edit("h2", "s/65536/32768/");
  expect(items("h3", "log")[0]).toMatchObject({ number: 2, by: "editor@h2", from: "h1", change: "berth policy edit" });
  expect(policy("h3", "diff", "2")).toMatch(/^-.*65536[\s\S]*^\+.*32768/m);
  expect(berth("h1", "audit")).toMatch(/editor +policy edit 2 .*requested on h2/);
  expect(berth("h2", "audit")).toMatch(/editor +ask h1 to sign: policy edit/);
});

test("an outdated copy and the site's own files are refused, because they would undo the edit", () => {
  const refusal = /ended with 6[\s\S]*undo guest db1: env_memory changes from 32768 to 65536/;
  expect(() => policy("h3", "push", copy)).toThrow(refusal);
  expect(() => policy("h1", "push")).toThrow(refusal);
  expect(items("h3", "push", copy, "--dry-run")).toEqual(
    expect.arrayContaining([
      expect.objectContaining({ name: "db1", effect: "undo" }),
      expect.objectContaining({ name: "db1", effect: "change", host: guestHosts("h3").get("db1") }),
    ]),
  );
});

test("a copy that was pushed is up to date, and can be pushed again", () => {
  policy("h3", "push", copy, "--force");
  const file = join(copy, "promises.cf");
  writeFileSync(file, readFileSync(file, "utf8").replaceAll("65536", "49152"));
  expect(items("h3", "push", copy, "--wait")).toMatchObject([{ target: "policy/4", outcome: "done" }]);
});

test("an edit that is invalid is kept", () => {
  let kept = "";
  try {
    edit("h2", "s/bundle/bundel/");
  } catch (error) {
    kept = /kept.* push (\S+)/.exec(String(error))?.[1] ?? "";
  }
  expect(readFileSync(join(kept, "promises.cf"), "utf8")).toContain("bundel");
});

test("the plan for a file does not start a guest that runs elsewhere", () => {
  const other = guestHosts("h1").get("db1") === "h1" ? "h2" : "h1";
  expect(berth(other, "plan", join(copy, "promises.cf"))).not.toContain("db1");
});
