/** Changes one guest's promise in the text of a policy, and leaves every other character as it is. */
import type { SourcePosition } from "@berth/model";
import { generatedHeading } from "../evaluate/load-policy.ts";
import { type FormatToken, tokenize } from "../format/format-tokens.ts";
import type { Attribute, Block, Body, Bundle, PolicyPromise, Value } from "../syntax/ast.ts";
import { parsePolicy } from "../syntax/parse-policy.ts";

/** An edit could change another guest too, or mean something else on another host. */
export class NotEditable extends Error {
  readonly code = "NOT_EDITABLE";
  readonly position: SourcePosition;

  constructor(message: string, { position }: Placed) {
    super(message);
    this.position = position;
  }
}

interface Placed {
  readonly position: SourcePosition;
}

interface Span {
  readonly file: string;
  readonly from: number;
  readonly to: number;
}

export function quoted(text: string): string {
  return `"${text.replace(/[\\"]/g, "\\$&").replace(/\$(?=[({])/g, "$(const.dollar)")}"`;
}

/** Every method throws NotEditable. Each attribute can be changed once. */
export class PromiseEditor {
  readonly #sources: ReadonlyMap<string, string>;
  readonly #blocks: readonly Block[];
  readonly #bundle: Bundle;
  readonly #promise: PolicyPromise;
  #edits: (Span & { readonly text: string })[] = [];

  /** @param sources the text of every policy file, which must be free of syntax errors */
  constructor(sources: ReadonlyMap<string, string>, guest: Placed & { readonly name: string }) {
    this.#sources = sources;
    this.#blocks = [...sources].flatMap(([file, text]) => parsePolicy(text, file).ast.blocks);
    const matching = this.#blocks
      .filter((block) => block.kind === "bundle")
      .flatMap((bundle) => guestPromises(bundle).map((promise) => ({ bundle, promise })))
      .filter(({ promise }) => promise.promiser.text === guest.name);
    const own = matching.find(
      ({ promise: { position } }) => position.file === guest.position.file && position.line === guest.position.line,
    );
    if (own === undefined)
      throw new NotEditable("its name comes from a variable, so the promise may stand for several guests", guest);
    const other = matching.find((each) => each !== own);
    if (other !== undefined) throw new NotEditable("it is promised more than once", other.promise);
    this.#bundle = own.bundle;
    this.#promise = own.promise;
  }

  /** The new text of each changed file. */
  get files(): ReadonlyMap<string, string> {
    const files = new Map<string, string>();
    for (const { file, from, to, text } of this.#edits.toSorted((a, b) => b.from - a.from || b.to - a.to)) {
      const before = files.get(file) ?? this.#sources.get(file) ?? "";
      files.set(file, before.slice(0, from) + text + before.slice(to));
    }
    return files;
  }

  /** Returns an editor of another guest, whose changes become part of this one's `files`. */
  beside(guest: Placed & { readonly name: string }): PromiseEditor {
    const other = new PromiseEditor(this.#sources, guest);
    other.#edits = this.#edits;
    return other;
  }

  setAttribute(name: string, value: string | readonly string[]): void {
    const indent = `\n${" ".repeat((this.#promise.attributes[0] ?? this.#promise).position.column - 1)}`;
    const text =
      typeof value === "string"
        ? quoted(value)
        : value.length === 0
          ? "{}"
          : `{${value.map((each) => `${indent}  ${quoted(each)}`).join(",")}${indent}}`;
    const attribute = named(this.#promise, name);
    if (attribute !== undefined) this.#replace(attribute, text);
    else {
      const { file, to } = this.#span(this.#promise, ({ text: token }) => token === ";");
      this.#edits.push({ file, from: to - 1, to: to - 1, text: `,${indent}${name} => ${text}` });
    }
  }

  setName(name: string): void {
    const { file, from, to } = this.#span(this.#promise, () => true);
    this.#edits.push({ file, from, to, text: quoted(name) });
  }

  /** Sets an attribute of the promise's `environment_resources` body. */
  setResource(name: string, value: string): void {
    const body = this.#ownBody("environment_resources");
    if (body instanceof NotEditable) throw body;
    const guarded = body.attributes.find((each) => each.name.text === name && (each.guard?.text ?? "any") !== "any");
    if (guarded !== undefined) throw new NotEditable(`${name} depends on the host's classes`, guarded);
    const attribute = named(body, name);
    if (attribute !== undefined) this.#replace(attribute, quoted(value));
    else {
      const inherited = named(body, "inherit_from");
      if (inherited !== undefined) throw new NotEditable(`${name} may be inherited from another body`, inherited);
      const { file, to } = this.#span(body, ({ role }) => role === "open-block");
      this.#edits.push({ file, from: to, to, text: `\n  ${name} => ${quoted(value)};` });
    }
  }

  /** Removes the promise with the bodies that only it uses, and its bundle if a command has appended that. */
  remove(): void {
    const bodies = ["environment_resources", "environment_interface"]
      .map((type) => this.#ownBody(type))
      .flatMap((body) => (body instanceof NotEditable ? [] : this.#span(body, endsBlock)));
    for (const { file, from, to } of [
      this.#appendedText() ?? this.#span(this.#promise, ({ text }) => text === ";"),
      ...bodies,
    ]) {
      const before = (this.#sources.get(file) ?? "").slice(0, from);
      // The line feed after a comment must stay, unless another one follows.
      const endsLine = /^\r?\n/.test(this.#sources.get(file)?.slice(to, to + 2) ?? "");
      this.#edits.push({ file, from: endsLine ? before.trimEnd().length : from, to, text: "" });
    }
  }

  /** The heading, the three control bodies and the bundle that a command has appended for this promise alone. */
  #appendedText(): Span | undefined {
    const bundle = this.#bundle;
    const index = this.#blocks.indexOf(bundle);
    const [first, control] = [this.#blocks[index - 3], this.#blocks[index - 2]];
    if (first === undefined || control?.kind !== "body" || control.namespace !== `berth_${bundle.name.text}`)
      return undefined;
    const [sequence, ...others] = control.attributes;
    const startsOnlyThis =
      sequence?.guard?.text === "berth" && sequence.value.kind === "list" && sequence.value.elements.length === 1;
    if (!startsOnlyThis || others.length > 0 || bundle.sections.flatMap(({ promises }) => promises).length > 1)
      return undefined;
    const span = this.#span(bundle, endsBlock);
    const from = this.#offset({ ...first.position, line: first.position.line - 1, column: 1 });
    return this.#sources.get(span.file)?.startsWith(generatedHeading, from) ? { ...span, from } : undefined;
  }

  #ownBody(type: string): Body | NotEditable {
    const use = named(this.#promise, type);
    if (use === undefined) return new NotEditable(`it has no ${type}`, this.#promise);
    const name = bodyName(use.value);
    const [body, twin] = this.#blocks.filter(
      (each) => each.kind === "body" && each.bodyType.text === type && each.name.text === name,
    );
    if (use.value.kind !== "name" || body?.kind !== "body" || twin !== undefined)
      return new NotEditable(`its ${type} body has parameters, or a name that is not unique`, use);
    const isShared = this.#blocks
      .flatMap((block) =>
        block.kind === "bundle"
          ? block.sections.flatMap(({ promises }) => promises.flatMap(({ attributes }) => attributes))
          : block.attributes,
      )
      .some(
        (each) =>
          each !== use && [type, "inherit_from"].includes(each.name.text) && (bodyName(each.value) ?? name) === name,
      );
    return isShared ? new NotEditable(`other promises use the body ${name} too`, body) : body;
  }

  #replace({ name, value }: Attribute, text: string): void {
    if (!isLiteral(value)) throw new NotEditable(`${name.text} is computed from variables or functions`, value);
    const span = this.#span(value, (token) => {
      if (token.role === "comment" || token.role === "macro")
        throw new NotEditable(`${name.text} has a comment that would be lost`, value);
      return value.kind !== "list" || token.text === "}";
    });
    this.#edits.push({ ...span, text });
  }

  #span({ position }: Placed, isLast: (token: FormatToken) => boolean): Span {
    const from = this.#offset(position);
    // Only the enclosing block is read, because a file can have megabytes.
    const starts = this.#blocks.map((block) => block.position).filter(({ file }) => file === position.file);
    const own = starts.findLastIndex(({ line, column }) => (line - position.line || column - position.column) <= 0);
    const [start = 0, end] = [starts[own], starts[own + 1]].map((each) => each && this.#offset(each));
    const last = tokenize(this.#sources.get(position.file)?.slice(start, end) ?? "").find(
      (token) => start + token.offset >= from && isLast(token),
    );
    if (last === undefined) throw new NotEditable("its end was not found", { position });
    return { file: position.file, from, to: start + last.offset + last.text.length };
  }

  #offset({ file, line, column }: SourcePosition): number {
    const text = this.#sources.get(file) ?? "";
    let start = 0;
    for (let passed = 1; passed < line; passed += 1) start = text.indexOf("\n", start) + 1;
    return start + column - 1;
  }
}

const endsBlock = ({ role }: FormatToken) => role === "close-block";

function named({ attributes }: Body | PolicyPromise, name: string): Attribute | undefined {
  return attributes.findLast((each) => each.name.text === name);
}

/** A network may have the name of a guest. */
function guestPromises({ sections }: Bundle): readonly PolicyPromise[] {
  return sections
    .flatMap(({ promiseType, promises }) => (promiseType.text === "guest_environments" ? promises : []))
    .filter((promise) => {
      const type = named(promise, "environment_type")?.value;
      return type?.kind !== "string" || !type.text.endsWith("_net");
    });
}

/** Without its namespace. Undefined if a variable chooses the body. */
function bodyName(value: Value): string | undefined {
  const name =
    value.kind === "call" ? value.name.text : value.kind === "name" || value.kind === "string" ? value.text : "$";
  return name.includes("$") ? undefined : name.replace(/^\w+:/, "");
}

function isLiteral(value: Value): boolean {
  if (value.kind === "list") return value.elements.every(isLiteral);
  return (
    (value.kind === "string" || value.kind === "name") &&
    !/\$[({]|^@[({]/.test(value.text.replaceAll("$(const.dollar)", ""))
  );
}
