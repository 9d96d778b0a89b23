/** Finds the codes that the sources write to the event log and to the dead-man's journal. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { nameOf, type SyntaxNode, sourceFile, walk } from "../repo/tidy/source-file.ts";

export function loggedCodes(): readonly string[] {
  const paths = globSync(
    join(import.meta.dirname, "../../packages/{agent,claims,dead-man,fleet,host-policy,records}/src/**/*.ts"),
  );
  const texts = paths.map((path) => readFileSync(path, "utf8")).filter((text) => /\blevel\b/.test(text));
  return [...new Set(texts.flatMap(codesIn))].sort();
}

/**
 * An event is an object with a `level` and a `code`. Where its code is a variable, the codes are those that the file
 * passes to its own logging functions, or declares under a name such as `code` or `actionCodes`.
 */
function codesIn(text: string): readonly string[] {
  const source = (node: unknown) => text.slice((node as SyntaxNode).start, (node as SyntaxNode).end);
  const literals = (node: SyntaxNode) => source(node).match(/(?<=")[A-Z][A-Z0-9_]+(?=")/g) ?? [];
  const direct: string[] = [];
  const indirect: string[] = [];
  let hasVariableCode = false;
  walk(sourceFile("source.ts", text).ast, (node) => {
    if (node.type === "CallExpression" && /^(this\.#)?log\w*$/.test(source(node.callee)))
      indirect.push(...literals(node));
    if (node.type === "VariableDeclarator" && /codes?$/i.test(nameOf(node.id) ?? "")) indirect.push(...literals(node));
    if (node.type !== "ObjectExpression") return;
    const property = (name: string) => (node.properties as SyntaxNode[]).find(({ key }) => nameOf(key) === name);
    const code = property("code");
    if (code === undefined || property("level") === undefined) return;
    direct.push(...literals(code));
    hasVariableCode ||= literals(code).length === 0;
  });
  return hasVariableCode ? [...direct, ...indirect] : direct;
}
