/**
 * Lets the main thread evaluate a policy with large files, because a new thread costs twice the evaluation itself. Each
 * large file is parsed in its own turn of the event loop, after which the evaluation begins again.
 */
import { type ParseResult, type PolicyWorld, parsePolicy } from "@berth/policy";
import { hasIdleThread } from "./policy-worker.ts";
import { EvaluationTooSlow, timeLimit } from "./worker-evaluation.ts";

/** Largest text that can be parsed within a few milliseconds. */
const smallBytesMax = 128 * 1024;
/** Limit on all large files together, which about 700 imported guests reach. More would rarely be parsed in time. */
export const largeBytesMax = 4 * 1024 ** 2;

class ParseNeeded extends Error {
  readonly parse: () => void;

  constructor(parse: () => void) {
    super();
    this.parse = parse;
  }
}

/** @throws EvaluationTooSlow if the files need a thread */
export async function withLargeFiles<Result>(
  world: PolicyWorld,
  evaluate: (world: PolicyWorld, parse: typeof parsePolicy) => Promise<Result>,
): Promise<Result> {
  const parsed = new Map<string, { readonly text: string; readonly result: ParseResult }>();
  let totalBytes = 0;
  const readFile: PolicyWorld["readFile"] = (path) => {
    const known = parsed.get(path);
    if (known !== undefined) return { ok: true, text: known.text };
    const bytes = world.fileStatus(path)?.sizeBytes ?? 0;
    if (bytes <= smallBytesMax) return world.readFile(path);
    totalBytes += bytes;
    // Data files cannot be parsed in parts. A thread that has just edited the policy has the compiled code.
    if (totalBytes > largeBytesMax || !path.endsWith(".cf") || hasIdleThread()) throw new EvaluationTooSlow();
    const read = world.readFile(path);
    if (!read.ok || read.encoding !== undefined) throw new EvaluationTooSlow();
    const { text } = read;
    throw new ParseNeeded(() => parsed.set(path, { text, result: parsePolicy(text, path, timeLimit()) }));
  };
  const parse: typeof parsePolicy = (text, file) => {
    const known = parsed.get(file);
    return known?.text === text ? known.result : parsePolicy(text, file, timeLimit());
  };
  for (;;) {
    try {
      return await evaluate({ ...world, readFile }, parse);
    } catch (error) {
      if (!(error instanceof ParseNeeded)) throw error;
      await new Promise(setImmediate);
      error.parse();
      await new Promise(setImmediate);
    }
  }
}
