/** A push from an outdated base is refused only if it would lose a change. The first test creates the fleet. */
import { appendFileSync, cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { embeddedHosts, thisCheckout } from "../../support/embedded-hosts.ts";
import { testDirectory } from "../../support/test-directory.ts";

const { found, berth } = embeddedHosts(["web1"]);
const policy = (...args: string[]) => berth("h1", "policy", ...args);
const refusal = /ended with 6.*these files are based on/s;

function pull() {
  const directory = join(testDirectory(), "copy");
  const file = join(directory, "promises.cf");
  policy("pull", directory);
  return {
    push: () => policy("push", directory),
    /** Pushes from a checkout that is then discarded, with the updated base in it. */
    deploy(operator = "job") {
      const checkout = testDirectory();
      cpSync(directory, checkout, { recursive: true });
      policy("push", checkout, "--operator", operator);
    },
    append: (line: string) => appendFileSync(file, `${line}\n`),
    resize: (mib: number) =>
      writeFileSync(file, readFileSync(file, "utf8").replace(/(env_memory\s*=> )"\d+"/, `$1"${mib * 1024}"`)),
  };
}

test("a job may replace its own changes from fresh checkouts, but another operator may not", async () => {
  await found(thisCheckout, "lan");
  policy("push", "--wait");
  const repository = pull();
  for (const mib of [32, 48]) {
    repository.resize(mib);
    repository.deploy();
  }
  repository.resize(40);
  expect(() => repository.deploy("other")).toThrow(refusal);
});

test("a change that affects no promise is protected, until the files have it too", () => {
  const [one, other] = [pull(), pull()];
  one.append("# Ticket 7 explains the size.");
  one.push();
  other.resize(56);
  expect(other.push).toThrow(refusal);
  other.append("# Ticket 7 explains the size.");
  other.push();
});

test("a rollback does not outdate a copy that descends from its policy", () => {
  const copy = pull();
  copy.resize(16);
  copy.push();
  policy("rollback");
  copy.resize(24);
  copy.push();
  expect(policy("diff")).toMatch(/^\+.*"24576"/m);
});

test("a command that returns to an earlier value is no rollback", () => {
  const set = (size: string) => berth("h1", "set", "web1", "--memory", size);
  for (const size of ["128M", "256M"]) set(size);
  const copy = pull();
  set("128M");
  copy.append("# A comment.");
  expect(copy.push).toThrow(refusal);
});
