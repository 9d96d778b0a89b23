import type { Attribute, PolicyFile, PolicyPromise, StringLiteral } from "./ast.ts";
import type { CheckFindings } from "./check-findings.ts";

export function checkHandles(files: readonly PolicyFile[], findings: CheckFindings): void {
  const handles = new Map<string, { readonly guard: string; readonly handle: StringLiteral }>();
  const wantsComments = files.some(requiresComments);
  for (const promise of promisesOf(files)) {
    if (findings.isFull) return;
    const handle = promise.attributes.find(({ name }) => name.text === "handle")?.value;
    if (wantsComments && !promise.attributes.some(({ name }) => name.text === "comment")) addMissing(promise, findings);
    if (handle?.kind !== "string" || /[$@][({]/.test(handle.text)) continue;
    const guard = promise.guard?.text ?? "any";
    const first = handles.get(handle.text);
    if (first === undefined) handles.set(handle.text, { guard, handle });
    else if (first.guard === guard) addRepeated(handle, first.handle, findings);
  }
}

function* promisesOf(files: readonly PolicyFile[]): Generator<PolicyPromise> {
  for (const { blocks } of files)
    for (const block of blocks) if (block.kind === "bundle") for (const { promises } of block.sections) yield* promises;
}

function requiresComments({ blocks }: PolicyFile): boolean {
  return blocks.some(
    (block) => block.kind === "body" && block.bodyType.text === "common" && block.attributes.some(asksForComments),
  );
}

function asksForComments({ name, value }: Attribute): boolean {
  return name.text === "require_comments" && value.kind === "string" && /^(?:true|yes|on)$/.test(value.text);
}

function addMissing({ promiser, position }: PolicyPromise, findings: CheckFindings): void {
  findings.add({
    severity: "error",
    code: "POLICY_COMMENT_MISSING",
    message: 'this promise has no comment, and require_comments asks for one; add comment => "why it is made"',
    position,
    length: promiser.raw.split("\n")[0]?.length ?? 1,
  });
}

function addRepeated(handle: StringLiteral, first: StringLiteral, findings: CheckFindings): void {
  findings.add({
    severity: "error",
    code: "POLICY_DUPLICATE_HANDLE",
    message: `another promise has the handle ${JSON.stringify(handle.text)} too; give each one its own`,
    position: handle.position,
    length: handle.raw.length,
    related: [{ position: first.position, message: "it first appears here" }],
  });
}
