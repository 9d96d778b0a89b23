/**
 * The outside as it is at one moment. A policy asks the same questions in each of its passes: each is passed on once, and has one answer.
 */
import type { PolicyWorld } from "./policy-world.ts";

/** Longer texts are read again rather than kept. */
const keptLengthMax = 1024 * 1024;

/** @param runsCommands whether the policy may run commands, which may write files: then only commands are remembered */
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
