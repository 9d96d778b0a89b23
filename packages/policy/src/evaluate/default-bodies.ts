import { promiseAttributesOf } from "../language/language-names.ts";
import type { Attribute, PolicyPromise } from "../syntax/ast.ts";
import type { EvaluationState } from "./evaluation-state.ts";

/** For example, `body action methods_action` in `bodydefault` applies to each `methods` promise without `action`. */
export function withDefaultBodies(promise: PolicyPromise, type: string, state: EvaluationState): PolicyPromise {
  if (state.defaultBodies.length === 0) return promise;
  const added = state.defaultBodies
    .filter(
      ({ name, bodyType }) => name.text === `${type}_${bodyType.text}` && promiseAttributesOf(type)?.has(bodyType.text),
    )
    .filter(({ bodyType }) => !promise.attributes.some(({ name }) => name.text === bodyType.text))
    .map(({ name, bodyType, position }): Attribute => {
      return {
        kind: "attribute",
        position,
        name: bodyType,
        value: { kind: "name", position, text: `bodydefault:${name.text}` },
      };
    });
  return { ...promise, attributes: [...promise.attributes, ...added] };
}
