/**
 * `import { readFileSync } from "node:fs"` makes Node read every export of the module, and many exports load more code
 * when read (`fs.promises`, `util.diff`, `process.report`). That costs 10 ms, a fifth of a short command's run time.
 * `process.getBuiltinModule` returns the same objects without reading them. The child process and crypto modules are
 * the heaviest and are rarely used, so they are loaded on their first call.
 */

/** Modules that are loaded on the first call of one of their functions. Only functions are imported from them. */
const lazy: readonly string[] = ["node:child_process", "node:crypto"];
/** Loaded lazily only if the import names no class, because a class must exist before it can be extended. */
const lazyFunctions: readonly string[] = ["node:http", "node:net"];

const namedImport = /^import \{([^}]*)\} from "(node:[^"]+)";$/gm;
const mixedImport = /^import ([\w$]+), (\{[^}]*\}) from ("node:[^"]+");$/gm;
const defaultImport = /^import ([\w$]+) from "(node:[^"]+)";$/gm;

/** Rewrites a chunk's named and default imports of built-in modules. Other forms of import are left unchanged. */
export function fetchBuiltinsDirectly(code: string): string {
  return code
    .replace(mixedImport, "import $1 from $3;\nimport $2 from $3;")
    .replace(namedImport, (_line, names: string, module: string) => namedFetch(names.split(","), module))
    .replace(defaultImport, (_line, name: string, module: string) => defaultFetch(name, module));
}

function namedFetch(names: readonly string[], module: string): string {
  const pairs = names.map((name) => name.trim().split(" as ")).map(([from = "", to = from]) => ({ from, to }));
  const isFunctions = lazyFunctions.includes(module) && pairs.every(({ from }) => /^[a-z]/.test(from));
  if (isFunctions || lazy.includes(module)) {
    return pairs.map(({ from, to }) => `const ${to} = ${lazyFunction(`${fetch(module)}.${from}`)};`).join("\n");
  }
  return `const { ${pairs.map(({ from, to }) => (from === to ? from : `${from}: ${to}`)).join(", ")} } = ${fetch(module)};`;
}

/** Forwards properties as well as calls, because `promisify` finds the result's shape in a property of `execFile`. */
function lazyFunction(original: string): string {
  return `new Proxy((...args) => ${original}(...args), { get: (_, key) => ${original}[key] })`;
}

function defaultFetch(name: string, module: string): string {
  if (module === "node:process") return name === "process" ? "" : `const ${name} = process;`;
  if (lazy.includes(module)) {
    return `const ${name} = new Proxy({}, { get: (_, key) => ${fetch(module)}[key] });`;
  }
  return `const ${name} = ${fetch(module)};`;
}

function fetch(module: string): string {
  return `process.getBuiltinModule("${module}")`;
}
