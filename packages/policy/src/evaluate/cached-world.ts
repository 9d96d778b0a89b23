/** Every pass repeats the same reads and commands, so each is performed once and all passes see the same result. */
import type { PolicyWorld } from "./policy-world.ts";

const cachedLengthMax = 1024 * 1024;

/** Commands can write files, so only command results are cached if the policy may run commands. */
export function cachedWorld(world: PolicyWorld, runsCommands: boolean): PolicyWorld {
  if (runsCommands) {
    const { runCommand } = world;
    return runCommand === undefined
      ? world
      : { ...world, runCommand: memoize(runCommand, (...args) => JSON.stringify(args)) };
  }
  const readFile = memoize(
    (path: string) => world.readFile(path),
    (path) => path,
    (read) => !read.ok || read.text.length <= cachedLengthMax,
  );
  const fileStatus = memoize(
    (path: string) => world.fileStatus(path),
    (path) => path,
  );
  return { ...world, readFile, fileStatus };
}

function memoize<Args extends unknown[], Result>(
  compute: (...args: Args) => Result,
  keyOf: (...args: Args) => string,
  isCacheable: (result: Result) => boolean = () => true,
): (...args: Args) => Result {
  const results = new Map<string, Result>();
  return (...args) => {
    const key = keyOf(...args);
    const known = results.get(key);
    if (known !== undefined || results.has(key)) return known as Result;
    const result = compute(...args);
    if (isCacheable(result)) results.set(key, result);
    return result;
  };
}
