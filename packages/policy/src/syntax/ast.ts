import type { SourcePosition } from "@berth/model";

/**
 * Root of the syntax tree. A file is a sequence of blocks, a bundle has sections of promises, promises and bodies have
 * attributes, and each attribute has a value. The tree preserves source order and is not evaluated: variable references
 * stay inside strings, and `name(...)` is a {@link Call} whether it refers to a function, a body or a bundle.
 *
 * Every node has a `kind` and a source `position`.
 */
export interface PolicyFile {
  readonly kind: "policy-file";
  readonly position: SourcePosition;
  /** The top-level blocks in source order. A block that could not be parsed is omitted. */
  readonly blocks: readonly Block[];
}

export type Block = Bundle | Body | PromiseBlock;

/** A bundle: `bundle agent name(parameter, ...) { ... }`. */
export interface Bundle {
  readonly kind: "bundle";
  /** Position of the keyword `bundle`. */
  readonly position: SourcePosition;
  readonly bundleType: Identifier;
  readonly name: Identifier;
  /** Set by the closest preceding `body file control` in the file. @default "default", as in CFEngine */
  readonly namespace: string;
  readonly parameters: readonly Identifier[];
  readonly sections: readonly Section[];
}

/** One `type:` heading and its promises. The same type may head several sections of one bundle. */
export interface Section {
  readonly kind: "section";
  readonly position: SourcePosition;
  /** The promise type without the colon, such as `guest_environments` or `vars`. */
  readonly promiseType: Identifier;
  readonly promises: readonly PolicyPromise[];
}

/** One promise: `"promiser" -> promisee attribute => value, ... ;` */
export interface PolicyPromise {
  readonly kind: "promise";
  readonly position: SourcePosition;
  /** The closest preceding class guard in the section. Absent means `any`. */
  readonly guard?: Guard;
  readonly promiser: StringLiteral;
  /** The string or list after `->`. */
  readonly promisee?: Value;
  readonly attributes: readonly Attribute[];
}

export interface Body {
  readonly kind: "body";
  /** Position of the keyword `body`. */
  readonly position: SourcePosition;
  readonly bodyType: Identifier;
  /** The body's name, which is `control` for control bodies. */
  readonly name: Identifier;
  /** See {@link Bundle.namespace}. */
  readonly namespace: string;
  readonly parameters: readonly Identifier[];
  /** The attributes in source order, each with its own guard. A name may be repeated under different guards. */
  readonly attributes: readonly Attribute[];
}

/** `promise agent name { ... }`: declares a custom promise type. */
export interface PromiseBlock {
  readonly kind: "promise-block";
  readonly position: SourcePosition;
  readonly blockType: Identifier;
  readonly name: Identifier;
  readonly attributes: readonly Attribute[];
}

/** `name => value` in a promise or in a body. */
export interface Attribute {
  readonly kind: "attribute";
  readonly position: SourcePosition;
  readonly name: Identifier;
  readonly value: Value;
  /** In a body, the closest preceding class guard; absent means `any`. In a promise, the promise has the guard. */
  readonly guard?: Guard;
}

/** `linux.!ubuntu::` or `"$(list)"::`. Variables in a quoted guard must be expanded before it is parsed. */
export interface Guard {
  readonly kind: "guard";
  readonly position: SourcePosition;
  /** The class expression, without `::`, quotes and escapes. */
  readonly text: string;
  readonly quoted: boolean;
}

export type Value = StringLiteral | ListLiteral | Call | Name | VariableReference;

/** A string in double quotes, single quotes or backticks. */
export interface StringLiteral {
  readonly kind: "string";
  readonly position: SourcePosition;
  /** The contents with escapes resolved. `$(x)` and `@(x)` are not expanded. */
  readonly text: string;
  /** Exactly as written, quotes and escapes included. */
  readonly raw: string;
}

export interface ListLiteral {
  readonly kind: "list";
  readonly position: SourcePosition;
  readonly elements: readonly Value[];
}

/** `name(argument, ...)`: a function call, a body with arguments, or a bundle with arguments. */
export interface Call {
  readonly kind: "call";
  readonly position: SourcePosition;
  readonly name: Identifier;
  readonly args: readonly Value[];
}

/** An unquoted word: a body's or a bundle's name (may be qualified, `namespace:name`), or a bare integer. */
export interface Name {
  readonly kind: "name";
  readonly position: SourcePosition;
  readonly text: string;
}

/** An unquoted `$(x)`, `${x}`, `@(x)` or `@{x}`. */
export interface VariableReference {
  readonly kind: "variable";
  readonly position: SourcePosition;
  /** `$` refers to a scalar, and `@` to a whole list or data container. */
  readonly sigil: "$" | "@";
  /** The name between the brackets, such as `bundle.name[key]`. */
  readonly name: string;
  /** The reference as written, such as `$(x)`. */
  readonly raw: string;
}

/** A word that is not a value, such as a type, a block name or a parameter. */
export interface Identifier {
  readonly kind: "identifier";
  readonly position: SourcePosition;
  readonly text: string;
}

export type PolicyNode = PolicyFile | Block | Section | PolicyPromise | Attribute | Guard | Value | Identifier;
