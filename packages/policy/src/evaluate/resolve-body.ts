import type { Attribute, Body, Value } from "../syntax/ast.ts";
import { classHolds } from "./class-holds.ts";
import { ClassScope } from "./class-table.ts";
import { evaluateValue } from "./evaluate-value.ts";
import { evaluationLimits } from "./evaluation-budget.ts";
import { type EvaluationContext, qualifiedName } from "./evaluation-state.ts";
import { expandText } from "./expand-text.ts";
import { type PolicyValue, scalar } from "./policy-value.ts";

/**
 * A body as one promise sees it. Classes select the attributes, and the arguments bind the parameters. With
 * `inherit_from`, the body's own attributes override those of its parent.
 */
export interface ResolvedBody {
  readonly body: Body;
  readonly attributes: ReadonlyMap<string, ResolvedAttribute>;
}

export interface ResolvedAttribute {
  readonly attribute: Attribute;
  readonly context: EvaluationContext;
}

const none: ReadonlyMap<string, never> = new Map<string, never>();

/** `type` is the name of both the attribute and the body type. The static checks report a body that is missing. */
export function resolveBody(
  type: string,
  value: Value,
  context: EvaluationContext,
  depth = 0,
): ResolvedBody | undefined {
  const body = findBody(type, value, context);
  if (body === undefined) return undefined;
  const parameters = bodyParameters(body, value, context);
  const inner: EvaluationContext = { ...context, parameters };
  const attributes = new Map<string, ResolvedAttribute>(inherited(type, body, inner, depth));
  for (const attribute of body.attributes) {
    if (attribute.name.text !== "inherit_from" && holdsInBody(attribute, body, inner)) {
      attributes.set(attribute.name.text, { attribute, context: inner });
    }
  }
  return { body, attributes };
}

export function findBody(type: string, value: Value, context: EvaluationContext): Body | undefined {
  const name = value.kind === "call" ? value.name.text : value.kind === "name" ? value.text : textOf(value, context);
  return context.state.bodies.get(`${type} ${qualifiedName(name, context.bundle.namespace)}`);
}

function textOf(value: Value, context: EvaluationContext): string {
  const evaluated = evaluateValue(value, context);
  return evaluated?.kind === "scalar" ? evaluated.text : "";
}

function bodyParameters(body: Body, value: Value, context: EvaluationContext): ReadonlyMap<string, PolicyValue> {
  if (body.parameters.length === 0) return none;
  const args = value.kind === "call" ? value.args : [];
  return new Map(
    body.parameters.flatMap((parameter, index) => {
      const argument = args[index];
      if (argument === undefined) return [];
      return [[parameter.text, evaluateValue(argument, context) ?? scalar(rawText(argument))] as const];
    }),
  );
}

/** Returns the source text of an argument, for use while it is unresolved. */
function rawText(argument: Value): string {
  return argument.kind === "variable" || argument.kind === "string" ? argument.raw : "";
}

function inherited(
  type: string,
  body: Body,
  context: EvaluationContext,
  depth: number,
): ReadonlyMap<string, ResolvedAttribute> {
  const parent = body.attributes.findLast(
    (each) => each.name.text === "inherit_from" && holdsInBody(each, body, context),
  );
  if (parent === undefined) return none;
  if (depth >= evaluationLimits.inheritDepth) {
    const message = `body ${type} ${body.name.text} inherits through more than ${evaluationLimits.inheritDepth} bodies; check for circular inheritance`;
    context.state.findings.add("POLICY_INHERITANCE_TOO_DEEP", parent.position, message);
    return new Map();
  }
  return resolveBody(type, parent.value, context, depth + 1)?.attributes ?? new Map();
}

/** As observed in CFEngine, a guard in a body sees the classes of the body's namespace, not the calling bundle's. */
function holdsInBody(attribute: Attribute, { namespace, bodyType }: Body, context: EvaluationContext): boolean {
  const { guard } = attribute;
  if (guard === undefined) return true;
  const own = { ...context, bundle: { ...context.bundle, namespace } };
  const holds = bodyGuardHolds(attribute, { ...own, classes: new ClassScope() });
  if (bodyType.text.startsWith("environment_") && holds !== bodyGuardHolds(attribute, own)) {
    const message = `a body does not see the classes of the bundle ${context.bundle.name.text}, as in cf-agent; define them with scope => "namespace"`;
    context.state.findings.add("POLICY_CLASS_OF_BUNDLE", guard.position, message, { severity: "warning" });
  }
  return holds;
}

export function bodyGuardHolds(attribute: Attribute, context: EvaluationContext): boolean {
  const { guard } = attribute;
  return guard === undefined || classHolds(expandText(guard.text, context), context, guard.position);
}
