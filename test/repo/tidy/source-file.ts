import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { parseAst } from "rolldown/parseAst";

/** A syntax tree node: ESTree with TypeScript extensions. */
export interface SyntaxNode {
  readonly type: string;
  readonly start: number;
  readonly end: number;
  readonly [field: string]: unknown;
}

export interface SourceFile {
  /** Relative to the repository's root, with slashes. */
  readonly path: string;
  readonly text: string;
  readonly ast: SyntaxNode;
}

export interface Finding {
  /** `path:line` */
  readonly at: string;
  readonly problem: string;
  readonly remedy: string;
}

export function sourceFile(path: string, text: string): SourceFile {
  const lang = path.endsWith(".js") ? "js" : "ts";
  return { path, text, ast: parseAst(text, { lang }, path) as unknown as SyntaxNode };
}

const leftOut = new Set(["node_modules", ".git", ".hosts", "bench-results", "coverage", "dist"]);

export function listFiles(root: string, directory = root): string[] {
  return readdirSync(directory, { withFileTypes: true })
    .filter((entry) => !leftOut.has(entry.name))
    .flatMap((entry) => {
      const path = join(directory, entry.name);
      if (entry.isDirectory()) return listFiles(root, path);
      return entry.isFile() ? [relative(root, path)] : [];
    })
    .sort();
}

export function readSources(root: string): SourceFile[] {
  return listFiles(root)
    .filter((path) => /\.(ts|js)$/.test(path))
    .map((path) => sourceFile(path, readFileSync(join(root, path), "utf8")));
}

export function findingAt(file: SourceFile, offset: number, problem: string, remedy: string): Finding {
  return { at: `${file.path}:${lineOf(file.text, offset)}`, problem, remedy };
}

/** Returns the 1-based line number of an offset. */
export function lineOf(text: string, offset: number): number {
  let line = 1;
  for (let index = text.indexOf("\n"); index !== -1 && index < offset; index = text.indexOf("\n", index + 1)) line += 1;
  return line;
}

/** Calls `visit` for every node, parents first; `ancestors` ends with the parent. */
export function walk(
  node: SyntaxNode,
  visit: (node: SyntaxNode, ancestors: readonly SyntaxNode[]) => void,
  ancestors: readonly SyntaxNode[] = [],
): void {
  visit(node, ancestors);
  const inner = [...ancestors, node];
  for (const child of children(node)) walk(child, visit, inner);
}

function children(node: SyntaxNode): SyntaxNode[] {
  return Object.values(node).flatMap((value) => (Array.isArray(value) ? value : [value]).filter(isNode));
}

export function isNode(value: unknown): value is SyntaxNode {
  return typeof value === "object" && value !== null && typeof (value as { type?: unknown }).type === "string";
}

export function nameOf(node: unknown): string | undefined {
  return isNode(node) && node.type === "Identifier" ? (node.name as string) : undefined;
}

export interface TextFile {
  readonly path: string;
  readonly text: string;
}
