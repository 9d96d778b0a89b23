// Node's compile cache stores code before a file runs, when V8 has not compiled its functions yet. This cache stores
// code after the run, so that the next run of the same command compiles almost nothing.
const { mkdirSync, readFileSync, renameSync, writeFileSync } = process.getBuiltinModule("node:fs");
const { Script } = process.getBuiltinModule("node:vm");

/**
 * Loads the CommonJS files built by build/command-scripts.ts. The cache cannot be stale: file names contain a content
 * hash, and V8 rejects code from another version or with other flags.
 */
export class CompiledScripts {
  #folder;
  #cache;
  #modules = new Map();
  #scripts = new Map();
  #isComplete = true;

  constructor(folder, cache) {
    this.#folder = folder;
    this.#cache = cache;
  }

  /** Returns the exports of `./file` in the directory, of a built-in module, or of a package. */
  require = (name) => {
    if (!name.startsWith("./"))
      return (
        process.getBuiltinModule(name) ?? process.getBuiltinModule("node:module").createRequire(this.#folder)(name)
      );
    if (!this.#modules.has(name)) {
      const module = { exports: {} };
      const filename = this.#folder + name.slice(2);
      this.#modules.set(name, module);
      this.#compile(name, filename).runInThisContext()(module.exports, this.require, module, filename, this.#folder);
    }
    return this.#modules.get(name).exports;
  };

  /** Caches all files if any was uncached, since a run that needs a new file also uses new functions of the others. */
  save() {
    if (this.#isComplete) return;
    try {
      for (const [path, script] of this.#scripts) {
        mkdirSync(this.#cache, { recursive: true, mode: 0o700 });
        // Write atomically and durably, because V8 does not verify the integrity of cached data.
        writeFileSync(`${path}.${process.pid}`, script.createCachedData(), { flush: true });
        renameSync(`${path}.${process.pid}`, path);
      }
    } catch {
      // Without a cache the next run is only slower.
    }
  }

  #compile(name, filename) {
    const text = readFileSync(filename, "latin1");
    const code = `(function (exports, require, module, __filename, __dirname) {"use strict";${text}\n})`;
    // The entry file has no hash in its name, so it is not cached. It only refers to a hashed file.
    if (name === "./scripts.cjs") return new Script(code, { filename });
    const path = `${this.#cache}/${name}.v8`;
    const script = new Script(code, { filename, cachedData: readIfThere(path) });
    this.#scripts.set(path, script);
    this.#isComplete &&= script.cachedDataRejected === false;
    return script;
  }
}

function readIfThere(path) {
  try {
    return readFileSync(path);
  } catch {
    return undefined;
  }
}
