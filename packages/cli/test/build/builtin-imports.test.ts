import { promisify } from "node:util";
import { describe, expect, it } from "vitest";
import { fetchBuiltinsDirectly } from "../../build/builtin-imports.ts";

describe("imports of built-in modules in the bundle", () => {
  it.each([
    [
      'import { join, sep as slash } from "node:path";',
      'const { join, sep: slash } = process.getBuiltinModule("node:path");',
    ],

    [
      'import { Socket, connect } from "node:net";',
      'const { Socket, connect } = process.getBuiltinModule("node:net");',
    ],
    ['import fs from "node:fs";', 'const fs = process.getBuiltinModule("node:fs");'],
    [
      'import fs, { statSync } from "node:fs";',
      'const fs = process.getBuiltinModule("node:fs");\nconst { statSync } = process.getBuiltinModule("node:fs");',
    ],
    ['import process from "node:process";', ""],
    ['import process$1 from "node:process";', "const process$1 = process;"],
    ['import { Command } from "./options.mjs";', 'import { Command } from "./options.mjs";'],
    ['const text = `import fs from "node:fs";`;', 'const text = `import fs from "node:fs";`;'],
  ])("rewrites %s to %s", (code, rewritten) => {
    expect(fetchBuiltinsDirectly(code)).toBe(rewritten);
  });

  it.each([
    ['import { spawnSync } from "node:child_process";', 'spawnSync("echo", ["hello"])'],
    ['import processes from "node:child_process";', 'processes.spawnSync("echo", ["hello"])'],
  ])("loads the module of %s on first use", (code, use) => {
    const rewritten = fetchBuiltinsDirectly(code);
    expect(new Function(`${rewritten}\nreturn ${use}.stdout.toString();`)()).toBe("hello\n");
  });

  it.each(['import { createHash } from "node:crypto";', 'import { connect } from "node:net";'])(
    "loads nothing for an unused %s",
    (code) => {
      const loaded: string[] = [];
      new Function("process", fetchBuiltinsDirectly(code))({ getBuiltinModule: (name: string) => loaded.push(name) });
      expect(loaded).toEqual([]);
    },
  );

  it("keeps the result that promisify gives a function", async () => {
    const execFile = new Function(
      `${fetchBuiltinsDirectly('import { execFile } from "node:child_process";')} return execFile;`,
    )();
    expect(await promisify(execFile)("echo", ["hello"])).toEqual({ stdout: "hello\n", stderr: "" });
  });
});
