import type { SourcePosition } from "@berth/model";
import { type GuestAttribute, guestAttribute } from "@berth/model";
import { evaluateValue } from "../evaluate/evaluate-value.ts";
import type { EvaluationContext } from "../evaluate/evaluation-state.ts";
import { type ResolvedBody, resolveBody } from "../evaluate/resolve-body.ts";
import type { PromiseIteration } from "../evaluate/run-promise.ts";
import { hasReference } from "../evaluate/text-template.ts";
import type { Attribute } from "../syntax/ast.ts";
import { attributeProblems } from "./attribute-problem.ts";

/** A promise with an invalid attribute is reported and dropped. */
export class AttributeReader {
  readonly #iteration: PromiseIteration;
  readonly #bodies = new Map<string, ResolvedBody | undefined>();
  #failed = false;

  constructor(iteration: PromiseIteration) {
    this.#iteration = iteration;
  }

  get failed(): boolean {
    return this.#failed;
  }

  fail(code: string, position: SourcePosition, message: string, extras: Parameters<FindingAdder>[3] = {}): void {
    this.#failed ||= extras?.severity !== "warning";
    this.#iteration.context.state.findings.add(code, position, message, extras);
  }

  /** Returns `undefined` if the attribute is absent, or unresolved and reported. */
  text(place: GuestAttribute["place"], name: string): PositionedText | undefined {
    const found = this.#find(place, name);
    if (found === undefined) return undefined;
    const { attribute, context } = found;
    const value = evaluateValue(attribute.value, context);
    const position = attribute.value.position;
    if (value?.kind !== "scalar") {
      this.fail("GUEST_VALUE_UNKNOWN", position, `the value of ${name} for ${this.#name()} is not known on this host`);
      return undefined;
    }
    if (hasReference(value.text)) {
      this.fail(
        "POLICY_UNRESOLVED_VARIABLE",
        position,
        `${name} of ${this.#name()} contains an unknown variable: ${value.text}`,
      );
      return undefined;
    }
    const row = guestAttribute(place, name);
    for (const problem of row === undefined ? [] : attributeProblems(row, value.text)) {
      this.fail(problem.code, position, this.#withGuestName(problem.message, attribute), problem);
    }
    return { text: value.text, position };
  }

  raw(place: GuestAttribute["place"], name: string): { attribute: Attribute; context: EvaluationContext } | undefined {
    return this.#find(place, name);
  }

  items(place: GuestAttribute["place"], name: string): readonly string[] {
    const found = this.#find(place, name);
    const value = found === undefined ? undefined : evaluateValue(found.attribute.value, found.context);
    if (value === undefined) return [];
    return value.kind === "scalar" ? [value.text] : value.kind === "list" ? value.items : [];
  }

  body(name: string): ResolvedBody | undefined {
    const attribute = this.#iteration.attributes.get(name);
    if (attribute === undefined) return undefined;
    if (!this.#bodies.has(name)) this.#bodies.set(name, resolveBody(name, attribute.value, this.#iteration.context));
    return this.#bodies.get(name);
  }

  /** Appends the guest's name to the message if the value is computed, since it may be valid for other guests. */
  #withGuestName(message: string, { value }: Attribute): string {
    const isLiteral = value.kind === "string" && !hasReference(value.text);
    return isLiteral ? message : `${message} (for ${this.#name()})`;
  }

  #find(place: GuestAttribute["place"], name: string) {
    if (place !== "promise") return this.body(place)?.attributes.get(name);
    const attribute = this.#iteration.attributes.get(name);
    return attribute === undefined ? undefined : { attribute, context: this.#iteration.context };
  }

  #name(): string {
    return JSON.stringify(this.#iteration.promiser);
  }
}

type FindingAdder = EvaluationContext["state"]["findings"]["add"];

export interface PositionedText {
  readonly text: string;
  readonly position: SourcePosition;
}
