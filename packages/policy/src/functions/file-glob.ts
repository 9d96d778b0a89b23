/**
 * Names of files with `*`, `?` and `[a-z]`, as a shell fills them in, but without braces; `**` stands for one to six folders'
 * names. Names that begin with a dot are found only by a pattern that does.
 */
import type { FunctionContext } from "./function-types.ts";
import { compilePattern } from "./pattern.ts";

const depthOfStars = 6;
/** Names that one pattern may look at: a whole disk is no answer that policy could use. */
const looksMax = 200_000;

interface Search {
  readonly context: FunctionContext;
  looks: number;
}

/** The files that a pattern names, sorted; nothing for a relative one. */
export function filesMatching(pattern: string, context: FunctionContext): string[] {
  if (!pattern.startsWith("/") || pattern.includes("\0")) return [];
  const search: Search = { context, looks: 0 };
  const variants = pattern.includes("**")
    ? Array.from({ length: depthOfStars }, (_, depth) =>
        pattern.replace(
          "**",
          Array(depth + 1)
            .fill("*")
            .join("/"),
        ),
      )
    : [pattern];
  return variants.flatMap((variant) => fill("", variant.split("/").slice(1), search));
}

function fill(directory: string, parts: readonly string[], search: Search): string[] {
  const [part, ...rest] = parts;
  if (part === undefined) return [directory];
  if (!/[*?[\\]/.test(part)) {
    const path = `${directory}/${part}`;
    return rest.length > 0 || exists(path, search) ? fill(path, rest, search) : [];
  }
  const names = search.looks > looksMax ? undefined : search.context.world.folderNames?.(directory || "/");
  search.looks += names?.length ?? 0;
  search.context.spend(names?.length ?? 0);
  const isNamed = nameMatcher(part, search.context);
  return [...(names ?? [])]
    .filter((name) => isNamed(name) && (part.startsWith(".") || !name.startsWith(".")))
    .sort()
    .flatMap((name) => fill(`${directory}/${name}`, rest, search));
}

function exists(path: string, { context: { world } }: Search): boolean {
  return world.fileStatus(path) !== undefined || world.fileDetails?.(path) !== undefined;
}

/** By the bounded machine for patterns: `*a*a*a*b` would take the language's own engine minutes on a long name. */
function nameMatcher(part: string, context: FunctionContext): (name: string) => boolean {
  const source = part.replace(/\\(.)|\*+|\?|\[([!^]?)(\]?[^\]]*)\]|[^\w]/gs, (token, escaped, negated, set) => {
    if (escaped !== undefined) return literal(escaped);
    if (token.startsWith("*")) return ".*";
    if (token === "?") return ".";
    if (set === undefined) return literal(token);
    return `[${negated === "" ? "" : "^"}${set.replace(/[\\\]^[]/g, "\\$&")}]`;
  });
  const compiled = compilePattern(`${source}\\z`, context.spend);
  return (name) => compiled.ok && compiled.pattern.matchesWhole(name) === true;
}

function literal(text: string): string {
  return text.replace(/[^\w\s]/g, "\\$&");
}
