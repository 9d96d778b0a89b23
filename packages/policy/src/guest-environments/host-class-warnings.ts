import type { SourcePosition } from "@berth/model";
import { type ClassExpression, classNamesOf } from "../class-expression/class-expression.ts";
import type { EvaluationState } from "../evaluate/evaluation-state.ts";
import { canonify } from "../hard-classes/canonify.ts";
import { hostNames } from "../hard-classes/hard-classes.ts";

/** libvirt's default network gives every host the bridge virbr0 with this address. */
const defaultNetworkClasses: ReadonlySet<string> = new Set([
  "192_168_122_1",
  "ipv4_192_168_122_1",
  "ipv4_192_168_122",
  "net_iface_virbr0",
]);

export function checkHostClass(expression: ClassExpression, position: SourcePosition, state: EvaluationState): void {
  if (expression.kind === "and") warnOfOwnName(expression.operands, position, state);
  for (const name of classNamesOf(expression)) {
    warnOfCase(name, position, state);
    if (!defaultNetworkClasses.has(name)) continue;
    const message = `${name} holds on every host that has libvirt's default network (virbr0): it does not single out one host`;
    state.findings.add("GUEST_HOST_NOT_UNIQUE", position, message, { severity: "warning" });
  }
}

function warnOfOwnName(operands: readonly ClassExpression[], position: SourcePosition, state: EvaluationState): void {
  const [first, ...rest] = operands.map((operand) => (operand.kind === "class" ? operand.name : "any"));
  if (first === undefined || !state.classes.isHard(first) || first !== canonify(hostNames(state.facts).uqhost)) return;
  const set = state.classes.all();
  if (rest.some((name) => set.has(name))) return;
  const message = `a dot means "and": this holds only where ${rest.join(" and ")} is a class too; for this host by its name write ${first}`;
  state.findings.add("GUEST_HOST_BY_NAME", position, message, { severity: "warning", hint: first });
}

export function warnOfCase(name: string, position: SourcePosition, state: EvaluationState): void {
  const other = state.classes.caseVariantOf(name);
  if (other === undefined) return;
  const message = `the class ${name} is not set, but ${other} is; classes made from host names are lower case`;
  state.findings.add("POLICY_CLASS_CASE", position, message, { severity: "warning", hint: other });
}
