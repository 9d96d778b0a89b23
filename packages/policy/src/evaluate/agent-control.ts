import { canonify } from "../hard-classes/canonify.ts";
import type { Attribute, Body, PolicyFile } from "../syntax/ast.ts";
import { controlContext } from "./control-context.ts";
import { evaluateValue } from "./evaluate-value.ts";
import type { EvaluationContext, EvaluationState } from "./evaluation-state.ts";
import type { FindingList } from "./finding-list.ts";
import { bodyGuardHolds } from "./resolve-body.ts";
import { hasReference } from "./text-template.ts";

export function agentControlText(name: string, state: EvaluationState): string | undefined {
  const found = attributeOf(name, state);
  const value = found === undefined ? undefined : evaluateValue(found.attribute.value, found.context);
  return value?.kind === "scalar" ? value.text : undefined;
}

/** Whether promises only report changes instead of making them: with `dryrun => "true"`, or after an abort. */
export function isDryRun(state: EvaluationState): boolean {
  return state.isAborted || ["true", "yes", "on"].includes(agentControlText("dryrun", state) ?? "");
}

export function defineAddedClasses(state: EvaluationState): void {
  for (const name of agentControlItems("addclasses", state)) state.classes.define(canonify(name), "default");
}

/** Returns the items of a list attribute of `body agent control`, omitting items with unresolved variables. */
export function agentControlItems(name: string, state: EvaluationState): readonly string[] {
  const found = attributeOf(name, state);
  const value = found === undefined ? undefined : evaluateValue(found.attribute.value, found.context);
  const items = value?.kind === "list" ? value.items : value?.kind === "scalar" ? [value.text] : [];
  return items.filter((item) => item !== "" && !hasReference(item));
}

function attributeOf(
  name: string,
  state: EvaluationState,
): { readonly attribute: Attribute; readonly context: EvaluationContext } | undefined {
  const control = state.bodies.get("agent default:control");
  if (control === undefined) return undefined;
  const context = controlContext(control, state);
  const attribute = control.attributes.findLast((each) => each.name.text === name && bodyGuardHolds(each, context));
  return attribute === undefined ? undefined : { attribute, context };
}

const noOutcome = "it defines no class, so promises that depend on one are skipped";

/** Unimplemented attributes and the consequence of ignoring each, by body or promise type. */
const ignored: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "common control": { domain: "this host's own names and classes are used" },
  classes: { persistence: "the class holds only as long as its condition does", classes: noOutcome },
};

export function warnOfIgnored(files: readonly PolicyFile[], findings: FindingList): void {
  for (const block of files.flatMap(({ blocks }) => blocks)) {
    if (block.kind === "body") warnOf(block.attributes, kindOf(block), findings);
    if (block.kind !== "bundle") continue;
    for (const { promiseType, promises } of block.sections)
      for (const { attributes } of promises) warnOf(attributes, promiseType.text, findings);
  }
}

function kindOf({ bodyType, name }: Body): string {
  return `${bodyType.text} ${name.text}`;
}

function warnOf(attributes: readonly Attribute[], kind: string, findings: FindingList): void {
  const meanings = Object.hasOwn(ignored, kind) ? ignored[kind] : undefined;
  if (meanings === undefined) return;
  for (const { name } of attributes) {
    const meaning = Object.hasOwn(meanings, name.text) ? meanings[name.text] : undefined;
    if (meaning === undefined) continue;
    findings.add("POLICY_NOT_HANDLED", name.position, `${name.text} is not handled by Berth: ${meaning}`, {
      severity: "warning",
      length: name.text.length,
    });
  }
}
