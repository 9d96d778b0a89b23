/** Checks links between Markdown pages, including their anchors, and mentions of pages in comments. */
import { dirname, join, normalize } from "node:path/posix";
import { type Finding, lineOf, type TextFile } from "./source-file.ts";

export function checkLinks(files: readonly TextFile[], paths: readonly string[]): Finding[] {
  const pages = new Map(
    files.filter(({ path }) => path.endsWith(".md")).map((file) => [file.path, anchorsOf(file.text)]),
  );
  const exists = (path: string) => paths.some((each) => each === path || each.startsWith(`${path}/`));
  return files.flatMap((file) =>
    targetsOf(file).flatMap(({ path, anchor, offset }) => {
      const at = `${file.path}:${lineOf(file.text, offset)}`;
      if (!exists(path)) return [{ at, problem: `${path} is not there`, remedy: "name the page that has it now" }];
      if (anchor === undefined || (pages.get(path)?.has(anchor) ?? true)) return [];
      return [{ at, problem: `${path} has no heading #${anchor}`, remedy: "name one of its headings" }];
    }),
  );
}

interface Target {
  readonly path: string;
  readonly anchor: string | undefined;
  readonly offset: number;
}

/** Outside Markdown, only mentions of pages under docs/ count. Quoted paths are data and are ignored. */
function targetsOf({ path, text }: TextFile): Target[] {
  if (!path.endsWith(".md"))
    return [...text.matchAll(/(?<!["'`])\bdocs\/[\w/-]+\.md\b/g)].map((match) => ({
      path: match[0],
      anchor: undefined,
      offset: match.index,
    }));
  return [...text.matchAll(/\]\((?![a-z]+:)([^)#\s]*)(?:#([^)\s]+))?\)/g)].map((match) => ({
    path: match[1] ? normalize(join(dirname(path), match[1])) : path,
    anchor: match[2],
    offset: match.index,
  }));
}

function anchorsOf(text: string): Set<string> {
  const prose = text.replace(/^```.*?^```/gms, "");
  return new Set(
    [...prose.matchAll(/^#+ (.+)$/gm)].map(([, heading = ""]) =>
      heading
        .toLowerCase()
        .replace(/[^\p{L}\p{N} _-]/gu, "")
        .replaceAll(" ", "-"),
    ),
  );
}
