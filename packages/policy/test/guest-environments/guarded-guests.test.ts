import { describe, expect, test } from "vitest";
import { evaluate, worldOf } from "../evaluation-support.ts";

const guest = (name: string, more = "") => `"${name}" environment_host => "any"${more};`;

/** Names promised here, and those known to be promised elsewhere. */
function names(text: string, more = {}): { here: string[]; elsewhere: string[] } {
  const { promises, guarded } = evaluate(text, {}, more);
  return { here: promises.map(({ name }) => name), elsewhere: guarded.map(({ name }) => name) };
}

const main = (promises: string, more = "") => `bundle agent main {\n${promises}\n}\n${more}`;

describe("a guest that is promised where this host is not meant", () => {
  test("is known by name, whether a class guard, a condition or a guard with a variable keeps it away", () => {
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

  test("is known one by one where a list names it, with its definition", () => {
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

  test("is found in bundles that run on other hosts only, with the arguments they are given there", () => {
    const text = main(
      `methods: web:: "w" usebundle => guests("w1"); any:: "d" usebundle => guests("d1");`,
      `bundle agent guests(name) { vars: "full" string => "$(name).example"; guest_environments: ${guest("$(full)")}
         methods: "more" usebundle => deeper("$(name)"); }
       bundle agent deeper(name) { guest_environments: ${guest("$(name)-deep")} }`,
    );
    expect(names(text)).toEqual({ here: ["d1-deep", "d1.example"], elsewhere: ["w1.example", "w1-deep"] });
  });

  test("is found behind a bundlesequence for other hosts", () => {
    const text = `body common control { any:: bundlesequence => { "here" }; web:: bundlesequence => { "there" }; }
      bundle agent here { guest_environments: ${guest("h")} }
      bundle agent there { guest_environments: ${guest("t")} }`;
    expect(names(text)).toEqual({ here: ["h"], elsewhere: ["t"] });
  });

  test("is no such guest where another promise of it holds here, where it is to be off, or where no host can be meant", () => {
    const text = main(`guest_environments:
      web:: ${guest("both")} ${guest("off", ', environment_state => "down"')} ${guest("gone", ', environment_state => "delete"')}
      !any:: ${guest("taken_out")}
      web.!(any|web):: ${guest("taken_out_too")}
      any:: ${guest("both")}`);
    expect(names(text)).toEqual({ here: ["both"], elsewhere: [] });
  });

  test("is left out where only the guarded variables know its name, and nothing is said of it", () => {
    const text = main(`vars: web:: "name" string => "secret";
      guest_environments: web:: ${guest("$(name)")} ${guest("a/b")}`);
    expect(evaluate(text)).toMatchObject({ promises: [], guarded: [], diagnostics: [] });
  });

  test("makes no host run commands that are meant for others, nor see other variables and classes", () => {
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

test("bundles that call each other for other hosts come to an end", () => {
  const text = main(
    `methods: web:: "a" usebundle => again("x");`,
    `bundle agent again(x) { methods: web:: "b" usebundle => again("$(x)x"); "c" usebundle => again("$(x)y");
      guest_environments: ${guest("g$(x)")} }`,
  );
  expect(evaluate(text).diagnostics).toEqual([]);
});
