/**
 * Shell-style globbing with `*`, `?` and `[a-z]`, but without braces. `**` matches from one up to this many path
 * components. Names with a leading dot match only a pattern with a leading dot.
 */
import type { FunctionContext } from "./function-types.ts";
import { compilePattern } from "./pattern.ts";

const depthOfStars = 6;
/** Maximum number of directory entries that one pattern may examine, so that it cannot scan a whole disk. */
const entriesMax = 200_000;

interface Search {
  readonly context: FunctionContext;
  entries: number;
}

/** Returns the paths that match a glob, sorted within each directory. A relative pattern matches nothing. */
export function filesMatching(pattern: string, context: FunctionContext): string[] {
  if (!pattern.startsWith("/") || pattern.includes("\0")) return [];
  const search: Search = { context, entries: 0 };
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
  return variants.flatMap((variant) => expandGlob("", variant.split("/").slice(1), search));
}

function expandGlob(directory: string, parts: readonly string[], search: Search): string[] {
  const [part, ...rest] = parts;
  if (part === undefined) return [directory];
  if (!/[*?[\\]/.test(part)) {
    const path = `${directory}/${part}`;
    return rest.length > 0 || exists(path, search) ? expandGlob(path, rest, search) : [];
  }
  const names = search.entries > entriesMax ? undefined : search.context.world.folderNames?.(directory || "/");
  search.entries += names?.length ?? 0;
  search.context.spend(names?.length ?? 0);
  const isNamed = nameMatcher(part, search.context);
  return [...(names ?? [])]
    .filter((name) => isNamed(name) && (part.startsWith(".") || !name.startsWith(".")))
    .sort()
    .flatMap((name) => expandGlob(`${directory}/${name}`, rest, search));
}

function exists(path: string, { context: { world } }: Search): boolean {
  return world.fileStatus(path) !== undefined || world.fileDetails?.(path) !== undefined;
}

/** Uses the step-limited engine, because `*a*a*a*b` would take JavaScript's engine minutes on a long name. */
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
