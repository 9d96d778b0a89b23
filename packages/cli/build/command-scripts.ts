/**
 * `berth check` and `berth converge` once more, as CommonJS: editors and timers run them all day, and only of a script does V8 hand out
 * the compiled functions (bin/compiled-scripts.js).
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { InputOptions, OutputOptions, RolldownBuild } from "rolldown";

/** Writes `scripts.cjs` and what it loads beside the bundle, with the bundle's own options. */
export async function writeCommandScripts(
  rolldown: (input: InputOptions) => Promise<RolldownBuild>,
  input: InputOptions,
  output: OutputOptions & { readonly dir: string },
): Promise<void> {
  const plugins = [input.plugins, { name: "lazy-builtins", renderChunk: requireLazily }];
  const build = await rolldown({ ...input, plugins });
  const names = "[name]-[hash].cjs";
  const written = await build.write({
    ...output,
    format: "cjs",
    dynamicImportInCjs: false,
    entryFileNames: names,
    chunkFileNames: names,
  });
  await build.close();
  writeFileSync(join(output.dir, "scripts.cjs"), `module.exports = require("./${written.output[0].fileName}");\n`);
}

const heavyRequire =
  /^let ([\w$]+) = (require\("node:(?:child_process|crypto|http|net|process|worker_threads|fs\/promises|timers\/promises)"\));(?:\n\1 = .*__toESM\(.*)?$/gm;

/** Node's heavy modules are loaded when something of them is used. */
function requireLazily(code: string): string {
  return code.replace(heavyRequire, 'let $1 = new Proxy({}, { get: (_, key) => (key === "default" ? $2 : $2[key]) });');
}
