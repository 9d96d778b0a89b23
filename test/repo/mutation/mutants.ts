/** Finds mechanical mutants in source text, and rewrites the text so that each can be switched on at run time. */
import { isNode, lineOf, type SourceFile, type SyntaxNode, sourceFile, walk } from "../tidy/source-file.ts";

export interface Mutant {
  /** Unique among all files. A mutant that encloses another has the lower id. */
  readonly id: number;
  readonly path: string;
  readonly line: number;
  readonly change: string;
  /** The mutated range, and the text that goes around it. */
  readonly start: number;
  readonly end: number;
  readonly before: string;
  readonly after: string;
  /** The operator of a comparison, which becomes the comma between two arguments. */
  readonly operator?: { readonly start: number; readonly end: number };
}

type Site = Omit<Mutant, "id" | "path" | "line">;

const branches = /^(IfStatement|ConditionalExpression|WhileStatement|DoWhileStatement|ForStatement)$/;
const removable = /^(Expression|Break|Continue|Throw|Return)Statement$/;
const boundaries: Readonly<Record<string, string>> = { "<": "<=", "<=": "<", ">": ">=", ">=": ">" };

/** @param dropsOperands whether each operand of `&&` and `||` gets a mutant that ignores it */
export function findMutants(files: readonly SourceFile[], dropsOperands = false): Mutant[] {
  const mutants: Mutant[] = [];
  for (const { path, text, ast } of files) {
    walk(ast, (node, ancestors) => {
      // An omission comes first, because it must enclose the call that replaces a comparison.
      for (const operator of [...(dropsOperands ? [omission] : []), negation, removal, boundary]) {
        const id = mutants.length;
        const site = operator({ node, ancestors, text, id });
        if (site !== undefined) mutants.push({ id, path, line: lineOf(text, site.start), ...site });
      }
    });
  }
  return mutants;
}

interface Place {
  readonly node: SyntaxNode;
  readonly ancestors: readonly SyntaxNode[];
  readonly text: string;
  readonly id: number;
}

/** A condition is the test of a branch or loop, or an equality anywhere else, as in a predicate. */
function negation({ node, ancestors, text, id }: Place): Site | undefined {
  const parent = ancestors.at(-1);
  const isTest = parent !== undefined && branches.test(parent.type) && parent.test === node;
  if (!isTest && node.operator !== "===" && node.operator !== "!==") return undefined;
  const { start, end } = node;
  return { start, end, before: `(mutation.isOn(${id}) === !(`, after: "))", change: `negate ${quote(text, node)}` };
}

/** A function's final `return` stays, because the compiler already demands it. */
function removal({ node, ancestors, text, id }: Place): Site | undefined {
  if (!removable.test(node.type) || text.startsWith("super(", node.start)) return undefined;
  if (node.type === "ReturnStatement" && ancestors.at(-2)?.type.includes("Function") === true) return undefined;
  const { start, end } = node;
  return { start, end, before: `{ if (!mutation.isOn(${id})) `, after: " }", change: `remove ${quote(text, node)}` };
}

function boundary({ node, text, id }: Place): Site | undefined {
  const { start, end, left } = node;
  const from = String(node.operator);
  if (node.type !== "BinaryExpression" || !Object.hasOwn(boundaries, from) || !isNode(left)) return undefined;
  const at = text.indexOf(from, left.end);
  return {
    start,
    end,
    before: `mutation.compare(${id}, "${from}", `,
    after: ")",
    operator: { start: at, end: at + from.length },
    change: `use ${boundaries[from]} in ${quote(text, node)}`,
  };
}

function omission({ node, ancestors, text, id }: Place): Site | undefined {
  const parent = ancestors.at(-1);
  if (parent?.type !== "LogicalExpression" || parent.operator === "??" || node.operator === parent.operator)
    return undefined;
  const before = parent.operator === "&&" ? `(mutation.isOn(${id}) || (` : `(!mutation.isOn(${id}) && (`;
  return { start: node.start, end: node.end, before, after: "))", change: `ignore ${quote(text, node)}` };
}

function quote(text: string, { start, end }: SyntaxNode): string {
  const code = text.slice(start, end).replace(/\s+/g, " ");
  return `\`${code.length > 100 ? `${code.slice(0, 97)}...` : code}\``;
}

/** Returns the file's text with a switch for each of its mutants. Line numbers stay the same. */
export function instrument({ path, text }: SourceFile, mutants: readonly Mutant[]): string {
  // At one offset, inner mutants close before outer ones, and then outer ones open before inner ones.
  const edits = mutants
    .filter((mutant) => mutant.path === path)
    .flatMap(({ id, start, end, before, after, operator }) => [
      { start, end: start, text: before, rank: id },
      { start: end, end, text: after, rank: -1 - id },
      ...(operator === undefined ? [] : [{ ...operator, text: ",", rank: id }]),
    ])
    .sort((a, b) => a.start - b.start || a.rank - b.rank);
  const parts = edits.map((edit, index) => text.slice(edits[index - 1]?.end ?? 0, edit.start) + edit.text);
  return parts.join("") + text.slice(edits.at(-1)?.end ?? 0);
}

export function parses(file: SourceFile, mutant: Mutant): boolean {
  try {
    sourceFile(file.path, instrument(file, [mutant]));
    return true;
  } catch {
    return false;
  }
}
