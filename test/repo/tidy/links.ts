/** Checks the links of Markdown pages with their anchors, the sources that pages name, and the pages that code names. */
import { dirname, join, matchesGlob, normalize } from "node:path/posix";
import { type Finding, lineOf, type TextFile } from "./source-file.ts";

export function checkLinks(files: readonly TextFile[], paths: readonly string[]): Finding[] {
  const pages = new Map(
    files.filter(({ path }) => path.endsWith(".md")).map((file) => [file.path, anchorsOf(file.text)]),
  );
  return files.flatMap((file) =>
    targetsOf(file).flatMap(({ path, anchor, offset }) => {
      const at = `${file.path}:${lineOf(file.text, offset)}`;
      if (!exists(path, paths))
        return [{ at, problem: `${path} is not there`, remedy: "name the page that has it now" }];
      if (anchor === undefined || (pages.get(path)?.has(anchor) ?? true)) return [];
      return [{ at, problem: `${path} has no heading #${anchor}`, remedy: "name one of its headings" }];
    }),
  );
}

/** Finds links from packaged pages to files that the package lacks. `patterns` is the `files` of package.json. */
export function checkPackagedLinks(files: readonly TextFile[], patterns: readonly string[]): Finding[] {
  // npm always packs the README.
  const included = ["README.md", ...patterns].filter((pattern) => !pattern.startsWith("!"));
  const isPackaged = (path: string) => included.some((each) => matchesGlob(path, each) || path.startsWith(`${each}/`));
  const pages = files.filter(({ path }) => path.endsWith(".md") && isPackaged(path));
  return pages.flatMap((page) =>
    targetsOf(page)
      .filter(({ path }) => !isPackaged(path))
      .map(({ path, offset }) => ({
        at: `${page.path}:${lineOf(page.text, offset)}`,
        problem: `the installed manual lacks ${path}`,
        remedy: "write its path as code instead of a link",
      })),
  );
}

/** Finds paths in code spans that name no source file, either from the root or from the page's directory. */
export function checkNamedSources(files: readonly TextFile[], paths: readonly string[]): Finding[] {
  const sourcePath = /`((?:packages|src|test)\/[a-z0-9./-]+\.tsv?)`/g;
  const pages = files.filter(({ path }) => path.endsWith(".md"));
  return pages.flatMap((page) =>
    [...page.text.matchAll(sourcePath)].flatMap(({ 1: path = "", index }) => {
      if (exists(path, paths) || exists(join(dirname(page.path), path), paths)) return [];
      const at = `${page.path}:${lineOf(page.text, index)}`;
      return [{ at, problem: `${path} is not there`, remedy: "name the file that has it now" }];
    }),
  );
}

function exists(path: string, paths: readonly string[]): boolean {
  return paths.some((each) => each === path || each.startsWith(`${path}/`));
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
