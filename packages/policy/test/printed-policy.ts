import type { Attribute, Block, Guard, Identifier, PolicyFile, PolicyPromise, Value } from "../src/syntax/ast.ts";

export function printedPolicy({ blocks }: PolicyFile): string {
  return blocks.map(printedBlock).join("\n");
}

function printedBlock(block: Block): string {
  switch (block.kind) {
    case "bundle": {
      const sections = block.sections.map(({ promiseType, promises }) => {
        return `${promiseType.text}:\n${underGuards(promises, printedPromise)}`;
      });
      return `bundle ${block.bundleType.text} ${block.name.text}${parameters(block.parameters)} {\n${sections.join("")}}`;
    }
    case "body":
      return `body ${block.bodyType.text} ${block.name.text}${parameters(block.parameters)} {\n${underGuards(block.attributes, printedLine)}}`;
    case "promise-block":
      return `promise ${block.blockType.text} ${block.name.text} {\n${underGuards(block.attributes, printedLine)}}`;
  }
}

function parameters(names: readonly Identifier[]): string {
  return names.length === 0 ? "" : `(${names.map(({ text }) => text).join(", ")})`;
}

/** Prints items with their guards. A guard applies until the next one, so it is printed only when it changes. */
function underGuards<T extends { readonly guard?: Guard }>(items: readonly T[], print: (item: T) => string): string {
  let last: Guard | undefined;
  return items
    .map((item) => {
      const { guard } = item;
      const isNew = guard !== undefined && guard !== last;
      last = guard;
      return `${isNew ? `${guard.quoted ? quoted(guard.text) : guard.text}::\n` : ""}${print(item)}`;
    })
    .join("");
}

function printedPromise({ promiser, promisee, attributes }: PolicyPromise): string {
  const receiver = promisee === undefined ? "" : ` -> ${printedValue(promisee)}`;
  return `${quoted(promiser.text)}${receiver} ${attributes.map(printedAttribute).join(", ")};\n`;
}

const printedLine = (attribute: Attribute): string => `${printedAttribute(attribute)};\n`;

function printedAttribute({ name, value }: Attribute): string {
  return `${name.text} => ${printedValue(value)}`;
}

function printedValue(value: Value): string {
  switch (value.kind) {
    case "string":
      return quoted(value.text);
    case "name":
      return value.text;
    case "variable":
      return value.raw;
    case "list":
      return `{ ${value.elements.map(printedValue).join(", ")} }`;
    case "call":
      return `${value.name.text}(${value.args.map(printedValue).join(", ")})`;
  }
}

function quoted(text: string): string {
  return `"${text.replace(/["\\]/g, "\\$&")}"`;
}
