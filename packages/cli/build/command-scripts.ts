/**
 * Builds `berth check`, `converge` and `status` a second time, as CommonJS. Editors and timers run them constantly, and
 * V8 provides a cache of compiled functions only for scripts (see bin/compiled-scripts.js).
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { InputOptions, OutputOptions, RolldownBuild } from "rolldown";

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

function requireLazily(code: string): string {
  return code.replace(heavyRequire, 'let $1 = new Proxy({}, { get: (_, key) => (key === "default" ? $2 : $2[key]) });');
}
