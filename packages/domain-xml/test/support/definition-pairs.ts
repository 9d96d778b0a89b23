import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseXml, type XmlElement } from "@berth/domain-xml";

/** A policy definition and libvirt 9.0's normalized form of it, as captured by `capture-fixtures.ts`. */
export interface DefinitionPair {
  readonly driver: "qemu" | "test" | "network";
  readonly name: string;
  readonly wanted: string;
  readonly inactive: string;
  /** The live definition. Absent if the capturing host could not start the guest or network. */
  readonly active?: string;
}

export const fixturesDirectory: string = fileURLToPath(new URL("../fixtures", import.meta.url));

export function definitionPairs(driver: DefinitionPair["driver"]): DefinitionPair[] {
  const directory = join(fixturesDirectory, driver);
  return readdirSync(directory)
    .filter((file) => file.endsWith(".wanted.xml"))
    .sort()
    .map((file) => {
      const name = file.slice(0, -".wanted.xml".length);
      const active = join(directory, `${name}.active.xml`);
      return {
        driver,
        name,
        wanted: readFileSync(join(directory, file), "utf8"),
        inactive: readFileSync(join(directory, `${name}.inactive.xml`), "utf8"),
        ...(existsSync(active) ? { active: readFileSync(active, "utf8") } : {}),
      };
    });
}

export function root(xml: string): XmlElement {
  const parse = parseXml(xml);
  if (!parse.ok) throw new Error(`${parse.problem.line}:${parse.problem.column} ${parse.problem.message}`);
  return parse.root;
}
