/**
 * Software bill of materials in CycloneDX 1.5. It is built from the bundled files, because `npm sbom` reads the
 * lockfile, which includes packages that are never deployed. It has no timestamp or serial number, so that builds are
 * reproducible.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
}

/** @param modules paths of all bundled modules */
export function writeSbom(checkout: string, modules: readonly string[], directory: string): void {
  const read = (file: string): unknown => JSON.parse(readFileSync(file, "utf8"));
  const own = read(join(checkout, "package.json")) as Manifest;
  const directories = new Set(modules.flatMap((path) => /^\/.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []));
  const libraries = [...directories].map((one) => library(read(join(one, "package.json")) as Manifest));
  const { node } = process.versions;
  const bom = {
    bomFormat: "CycloneDX",
    specVersion: "1.5",
    version: 1,
    metadata: {
      component: { type: "application", name: own.name, version: own.version, licenses: [{ expression: own.license }] },
    },
    components: [
      { type: "platform", name: "node", version: node, cpe: `cpe:2.3:a:nodejs:node.js:${node}:*:*:*:*:*:*:*` },
      ...[...new Map(libraries.map((one) => [one.purl, one])).values()].sort((a, b) => (a.purl < b.purl ? -1 : 1)),
    ],
  };
  writeFileSync(join(directory, "sbom.cdx.json"), `${JSON.stringify(bom, undefined, 2)}\n`);
}

function library({ name, version, license }: Manifest) {
  const purl = `pkg:npm/${name.replace("@", "%40")}@${version}`;
  return {
    type: "library",
    name,
    version,
    purl,
    ...(typeof license === "string" && { licenses: [{ expression: license }] }),
  };
}
