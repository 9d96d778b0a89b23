/**
 * Caches file reads and commands for one evaluation. Every pass repeats the same requests, so each is performed once
 * and all passes see the same result.
 */
import type { PolicyWorld } from "./policy-world.ts";

const keptLengthMax = 1024 * 1024;

/**
 * @param runsCommands whether the policy may run commands. Commands can write files, so only command results are then
 * cached.
 */
export function cachedWorld(world: PolicyWorld, runsCommands: boolean): PolicyWorld {
  if (runsCommands) {
    const { runCommand } = world;
    return runCommand === undefined
      ? world
      : { ...world, runCommand: remembering(runCommand, (...asked) => JSON.stringify(asked)) };
  }
  const readFile = remembering(
    (path: string) => world.readFile(path),
    (path) => path,
    (read) => !read.ok || read.text.length <= keptLengthMax,
  );
  const fileStatus = remembering(
    (path: string) => world.fileStatus(path),
    (path) => path,
  );
  return { ...world, readFile, fileStatus };
}

function remembering<Asked extends unknown[], Answer>(
  ask: (...asked: Asked) => Answer,
  keyOf: (...asked: Asked) => string,
  isKept: (answer: Answer) => boolean = () => true,
): (...asked: Asked) => Answer {
  const answers = new Map<string, Answer>();
  return (...asked) => {
    const key = keyOf(...asked);
    const known = answers.get(key);
    if (known !== undefined || answers.has(key)) return known as Answer;
    const answer = ask(...asked);
    if (isKept(answer)) answers.set(key, answer);
    return answer;
  };
}
