import type { SourcePosition } from "@berth/model";
import type { Body, Bundle, PolicyFile } from "../syntax/ast.ts";

export interface DefinedName {
  readonly what: "bundle" | "body";
  readonly type: string;
  readonly name: string;
  readonly namespace: string;
  readonly parameters: readonly string[];
  readonly position: SourcePosition;
}

export function definedNames(files: readonly PolicyFile[]): readonly DefinedName[] {
  return files.flatMap(({ blocks }) =>
    blocks.filter((block): block is Bundle | Body => block.kind !== "promise-block").flatMap(nameOf),
  );
}

function nameOf(block: Bundle | Body): DefinedName[] {
  if (block.kind === "body" && block.name.text === "control") return [];
  return [
    {
      what: block.kind,
      type: block.kind === "body" ? block.bodyType.text : block.bundleType.text,
      name: block.name.text,
      namespace: block.namespace,
      parameters: block.parameters.map(({ text }) => text),
      position: block.name.position,
    },
  ];
}

export function headingOf({ what, type, name, parameters }: DefinedName): string {
  return `${what} ${type} ${name}${parameters.length === 0 ? "" : `(${parameters.join(", ")})`}`;
}
