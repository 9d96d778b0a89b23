/** Generates bundles that depend on each other's classes and variables, so their results reveal evaluation order. */
import type { Random } from "../../../../test/support/random.ts";

const parts = [0, 1, 2, 3];

export function randomSite(random: Random, site: string): string {
  const bundles = parts.map((part) => randomPart(random, site, part));
  const calls = parts.filter(() => random.below(2) === 0).map((part) => `"${site}_${part}";`);
  const reports = parts.flatMap((part) =>
    [0, 1].map((at) => {
      const name = `${site}_c${part}${at}`;
      return `"${site}: v${part}${at} $(${site}_${part}.v${at})"; "${site}: ${name}" if => "${name}";`;
    }),
  );
  return `${bundles.join("")}bundle agent ${site} {\nmethods:\n${calls.join(" ")}\nreports:\n${reports.join("\n")}\n}\n`;
}

function randomPart(random: Random, site: string, part: number): string {
  const someClass = () => `${random.pick(["", "", "!"])}${site}_c${random.pick(parts)}${random.below(2)}`;
  const variable = () => `${site}_${random.pick(parts)}.v${random.below(2)}`;
  const guard = () => random.pick(["any", someClass(), someClass()]);
  const value = () => random.pick(['"a"', '"b"', `ifelse("${someClass()}", "a", "b")`, `canonify("$(${variable()})")`]);
  const condition = () =>
    random.pick(['"any"', `"${someClass()}"`, `strcmp("$(${variable()})", "a")`, `isvariable("${variable()}")`]);
  const vars = [0, 1, 0].map((at) => `${guard()}:: "v${at}" string => ${value()};`);
  const scope = () => random.pick(["", ', scope => "namespace"']);
  const classes = [0, 1].map((at) => `${guard()}:: "${site}_c${part}${at}" expression => ${condition()}${scope()};`);
  const sections = ["vars:", ...vars, ...(random.below(4) === 0 ? [] : ["classes:", ...classes])];
  return `bundle ${random.pick(["common", "common", "agent"])} ${site}_${part} {\n${sections.join("\n")}\n}\n`;
}
