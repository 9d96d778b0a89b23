import { packageOf } from "./imports.ts";
import { type Finding, findingAt, isNode, nameOf, type SourceFile, type SyntaxNode, walk } from "./source-file.ts";

/** `new Error(...)` and thrown strings are forbidden, because callers distinguish failures by class and code. */
export function checkErrors(files: readonly SourceFile[]): Finding[] {
  return files.filter(isPackageSource).flatMap((file) => {
    const findings: Finding[] = [];
    walk(file.ast, (node) => {
      const bare = (node.type === "NewExpression" || node.type === "CallExpression") && nameOf(node.callee) === "Error";
      const text = node.type === "ThrowStatement" && isString(node.argument);
      if (!bare && !text) return;
      const remedy =
        "throw the error class of the package with a code and its cause, TypeError for misuse, or return a value";
      findings.push(findingAt(file, node.start, bare ? "a bare Error" : "a thrown text", remedy));
    });
    return findings;
  });
}

/** The bounded reader itself, files that ship with Berth, and the simulator, which reads only its scenarios. */
const mayReadFreely = /^packages\/(?:runtime\/src\/state\/read-file|agent\/src\/api\/page\/page-assets|sim\/)/;

export function checkUnboundedReads(files: readonly SourceFile[]): Finding[] {
  return files
    .filter((file) => isPackageSource(file) && !mayReadFreely.test(file.path))
    .flatMap((file) => {
      const at = file.text.search(/^import \{[^}]*\breadFile(?:Sync)?\b[^}]*\} from "node:fs/m);
      const remedy = "use readUtf8, readBytes or readBytesAsync of @berth/runtime/state/read-file";
      return at < 0 ? [] : [findingAt(file, at, "a file is read without a limit", remedy)];
    });
}

function isString(node: unknown): boolean {
  return (
    isNode(node) && (node.type === "TemplateLiteral" || (node.type === "Literal" && typeof node.value === "string"))
  );
}

function isPackageSource(file: SourceFile): boolean {
  return file.path.startsWith(`packages/${packageOf(file.path)}/src/`);
}

/** Tests must wait for a condition. A sleep inside a loop counts as polling and is allowed. */
export function checkSleeps(files: readonly SourceFile[]): Finding[] {
  return files
    .filter((file) => isTestFile(file.path))
    .flatMap((file) => {
      const findings: Finding[] = [];
      walk(file.ast, (node, ancestors) => {
        if (!isSleep(node) || isInLoop(ancestors)) return;
        const remedy = "wait for the condition: vi.waitFor, expect.poll, an event, or a virtual clock";
        findings.push(findingAt(file, node.start, "a test that sleeps", remedy));
      });
      return findings;
    });
}

function isTestFile(path: string): boolean {
  return path.startsWith("test/") || /^packages\/[^/]+\/test\//.test(path);
}

function isSleep(node: SyntaxNode): boolean {
  if (node.type === "AwaitExpression") {
    const call = node.argument;
    return (
      isNode(call) &&
      call.type === "CallExpression" &&
      /^(setTimeout|sleep|delay|wait)$/.test(nameOf(call.callee) ?? "")
    );
  }
  if (node.type !== "NewExpression" || nameOf(node.callee) !== "Promise") return false;
  const executor = (node.arguments as SyntaxNode[])[0];
  const resolve = nameOf((executor?.params as SyntaxNode[] | undefined)?.[0]);
  if (executor === undefined || resolve === undefined || !isNode(executor.body)) return false;
  let sleeps = false;
  walk(executor.body, (inner) => {
    if (inner.type !== "CallExpression" || nameOf(inner.callee) !== "setTimeout") return;
    if (nameOf((inner.arguments as SyntaxNode[])[0]) === resolve) sleeps = true;
  });
  return sleeps;
}

const loops = new Set(["ForStatement", "ForOfStatement", "WhileStatement", "DoWhileStatement"]);

function isInLoop(ancestors: readonly SyntaxNode[]): boolean {
  return ancestors.some((ancestor) => loops.has(ancestor.type));
}

export function checkSkips(files: readonly SourceFile[]): Finding[] {
  return files
    .filter((file) => isTestFile(file.path))
    .flatMap((file) => {
      const findings: Finding[] = [];
      walk(file.ast, (node) => {
        if (node.type !== "MemberExpression" || !/^(it|test|describe)$/.test(nameOf(node.object) ?? "")) return;
        const modifier = nameOf(node.property) ?? "";
        if (!/^(only|skip|todo|fails)$/.test(modifier)) return;
        const remedy =
          "fix it or delete it; a test that needs something of the machine declares that (test/repo/setup)";
        findings.push(findingAt(file, node.start, `a test with .${modifier}`, remedy));
      });
      return findings;
    });
}

/** Code for the previous release alone names the release that no longer needs it. */
export function checkOverdue(files: readonly SourceFile[], version: string): Finding[] {
  return files.flatMap((file) =>
    [...file.text.matchAll(/@until (\d+\.\d+\.\d+)/g)].flatMap(({ 1: until = "", index }) =>
      until.localeCompare(version, "en", { numeric: true }) > 0
        ? []
        : findingAt(file, index, `this code was needed only until ${until}`, "delete it, with its tests"),
    ),
  );
}
