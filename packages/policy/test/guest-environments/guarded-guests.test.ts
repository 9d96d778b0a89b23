import { describe, expect, test } from "vitest";
import { evaluate, worldOf } from "../evaluation-support.ts";

const guest = (name: string, more = "") => `"${name}" environment_host => "any"${more};`;

function names(text: string, more = {}): { here: string[]; elsewhere: string[] } {
  const { promises, guarded } = evaluate(text, {}, more);
  return { here: promises.map(({ name }) => name), elsewhere: guarded.map(({ name }) => name) };
}

const main = (promises: string, more = "") => `bundle agent main {\n${promises}\n}\n${more}`;

describe("guests that are promised only on other hosts", () => {
  test("are discovered behind class guards, conditions and guards with variables", () => {
    const text = main(`vars: "role" string => "web";
      guest_environments:
        web:: ${guest("behind_guard")}
        "$(role).linux":: ${guest("behind_variable")}
        any:: ${guest("behind_if", ', if => "web"')} ${guest("behind_unless", ', unless => "linux"')} ${guest("here")}`);
    expect(names(text)).toEqual({
      here: ["here"],
      elsewhere: ["behind_guard", "behind_variable", "behind_if", "behind_unless"],
    });
  });

  test("are discovered for each item of a list, with their definitions", () => {
    const text = main(
      `vars: "n" slist => { "a", "b" };
      guest_environments: web:: ${guest("g-$(n)", ", environment_resources => r($(n))")}`,
      `body environment_resources r(x) { env_spec => "<domain><name>$(x)</name></domain>"; }`,
    );
    expect(evaluate(text).guarded.map(({ name, resources }) => [name, resources.spec?.xml])).toEqual([
      ["g-a", "<domain><name>a</name></domain>"],
      ["g-b", "<domain><name>b</name></domain>"],
    ]);
  });

  test("are discovered in bundles that only other hosts call, with their arguments", () => {
    const text = main(
      `methods: web:: "w" usebundle => guests("w1"); any:: "d" usebundle => guests("d1");`,
      `bundle agent guests(name) { vars: "full" string => "$(name).example"; guest_environments: ${guest("$(full)")}
         methods: "more" usebundle => deeper("$(name)"); }
       bundle agent deeper(name) { guest_environments: ${guest("$(name)-deep")} }`,
    );
    expect(names(text)).toEqual({ here: ["d1-deep", "d1.example"], elsewhere: ["w1.example", "w1-deep"] });
  });

  test("are discovered in a bundlesequence for other hosts", () => {
    const text = `body common control { any:: bundlesequence => { "here" }; web:: bundlesequence => { "there" }; }
      bundle agent here { guest_environments: ${guest("h")} }
      bundle agent there { guest_environments: ${guest("t")} }`;
    expect(names(text)).toEqual({ here: ["h"], elsewhere: ["t"] });
  });

  test("exclude guests that are also promised here, are down or deleted, or have a guard that is never true", () => {
    const text = main(`guest_environments:
      web:: ${guest("both")} ${guest("off", ', environment_state => "down"')} ${guest("gone", ', environment_state => "delete"')}
      !any:: ${guest("taken_out")}
      web.!(any|web):: ${guest("taken_out_too")}
      any:: ${guest("both")}`);
    expect(names(text)).toEqual({ here: ["both"], elsewhere: [] });
  });

  test("are silently omitted if their names depend on guarded variables", () => {
    const text = main(`vars: web:: "name" string => "secret";
      guest_environments: web:: ${guest("$(name)")} ${guest("a/b")}`);
    expect(evaluate(text)).toMatchObject({ promises: [], guarded: [], diagnostics: [] });
  });

  test("are discovered without running commands or leaking variables and classes", () => {
    const ran: string[] = [];
    const world = worldOf({}, { runCommand: (command) => ({ ok: ran.push(command) > 0, output: "g" }) });
    const text = main(
      `methods: web:: "w" usebundle => other("1");
      guest_environments: web:: ${guest('$(with)", with => execresult("/bin/name", "noshell"), comment => "c')}`,
      `bundle agent other(x) { vars: "v" string => "$(x)"; classes: "late" expression => "any", scope => "namespace"; }`,
    );
    const { classes, variables, guarded } = evaluate(text, {}, { world, options: { allowCommands: true } });
    expect([ran, guarded, classes.has("late"), variables.get("default:other.x")]).toEqual([[], [], false, undefined]);
  });
});

test("evaluation terminates for recursive bundles that only other hosts call", () => {
  const text = main(
    `methods: web:: "a" usebundle => again("x");`,
    `bundle agent again(x) { methods: web:: "b" usebundle => again("$(x)x"); "c" usebundle => again("$(x)y");
      guest_environments: ${guest("g$(x)")} }`,
  );
  expect(evaluate(text).diagnostics).toEqual([]);
});
