import { type Finding, findingAt, lineOf, nameOf, type SourceFile, type SyntaxNode, walk } from "./source-file.ts";

export const fileLinesMax = 500;
/** Includes the lines with the function's braces. */
export const functionLinesMax = 70;

export function checkFileLengths(files: readonly SourceFile[]): Finding[] {
  return files.flatMap((file) => {
    const lines = lineOf(file.text, file.text.trimEnd().length);
    if (lines <= fileLinesMax) return [];
    const problem = `${lines} lines, the limit is ${fileLinesMax}`;
    return [{ at: `${file.path}:1`, problem, remedy: "cut it by what changes together, one noun for each file" }];
  });
}

const functionTypes = new Set(["FunctionDeclaration", "FunctionExpression", "ArrowFunctionExpression"]);

/** Finds functions that are too long. `describe` callbacks are exempt, but the functions inside them are checked. */
export function checkFunctionLengths(files: readonly SourceFile[]): Finding[] {
  return files.flatMap((file) => {
    const findings: Finding[] = [];
    walk(file.ast, (node, ancestors) => {
      if (!functionTypes.has(node.type) || isSuite(node, ancestors.at(-1))) return;
      const lines = lineOf(file.text, node.end) - lineOf(file.text, node.start) + 1;
      if (lines <= functionLinesMax) return;
      const name = nameOf(node.id) ?? nameOf(ancestors.at(-1)?.id) ?? nameOf(ancestors.at(-1)?.key) ?? "a function";
      const problem = `${name} has ${lines} lines, the limit is ${functionLinesMax}`;
      findings.push(findingAt(file, node.start, problem, "give each of its paragraphs a name of its own"));
    });
    return findings;
  });
}

function isSuite(node: SyntaxNode, parent: SyntaxNode | undefined): boolean {
  if (isDescribe(parent)) return true;
  let holdsOne = false;
  walk(node, (inner) => {
    holdsOne ||= isDescribe(inner);
  });
  return holdsOne;
}

function isDescribe(node: SyntaxNode | undefined): boolean {
  if (node?.type !== "CallExpression") return false;
  let callee = node.callee as SyntaxNode;
  while (callee.type === "MemberExpression" || callee.type === "CallExpression") {
    callee = (callee.type === "MemberExpression" ? callee.object : callee.callee) as SyntaxNode;
  }
  return nameOf(callee) === "describe";
}
