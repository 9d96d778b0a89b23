// Node's own cache keeps what V8 has compiled before a file runs, which is none of its functions. This one keeps what is
// compiled after the run, so that the next `berth check` or `berth converge` compiles next to nothing.
const { mkdirSync, readFileSync, renameSync, writeFileSync } = process.getBuiltinModule("node:fs");
const { createRequire } = process.getBuiltinModule("node:module");
const { Script } = process.getBuiltinModule("node:vm");

/**
 * Loads the CommonJS files that build/command-scripts.ts made. Their names hold a hash of their text, and V8 refuses code of
 * another version or other flags, so what is kept cannot be stale.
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

  /** The exports of `./file` in the folder, of a module of Node, or of a package. */
  require = (name) => {
    if (!name.startsWith("./")) return process.getBuiltinModule(name) ?? createRequire(this.#folder)(name);
    if (!this.#modules.has(name)) {
      const module = { exports: {} };
      const filename = this.#folder + name.slice(2);
      this.#modules.set(name, module);
      this.#compile(name, filename).runInThisContext()(module.exports, this.require, module, filename, this.#folder);
    }
    return this.#modules.get(name).exports;
  };

  /** Keeps the code of all files if one had none: a run that needs a new file also uses new functions of the others. */
  save() {
    if (this.#isComplete) return;
    try {
      for (const [path, script] of this.#scripts) {
        mkdirSync(this.#cache, { recursive: true, mode: 0o700 });
        // Whole or not at all, also after a power cut: V8 trusts what it is given.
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
    // The entry has no hash in its name, and only names the file that has.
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
