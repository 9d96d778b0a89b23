/** Parser and evaluator for the CFEngine policy language. The package does no I/O of its own. */

export { type GuestAttribute, guestAttributes } from "@berth/model";
export {
  type ClassAnd,
  type ClassExpression,
  type ClassName,
  type ClassNot,
  type ClassOr,
  classNamesOf,
  evaluateClassExpression,
} from "./class-expression/class-expression.ts";
export {
  type ClassExpressionError,
  type ClassExpressionResult,
  classExpressionDiagnostic,
  parseClassExpression,
} from "./class-expression/parse-class-expression.ts";
export {
  definitionsAt,
  type Meaning,
  meaningAt,
  type PolicyKnowledge,
  type Suggestion,
  suggestionsAt,
} from "./editor/policy-advice.ts";
export { type DefinedName, definedNames } from "./editor/policy-names.ts";
export { type PolicyPlace, placeAt } from "./editor/policy-place.ts";
export { NotEditable, PromiseEditor, quoted } from "./editor/promise-editor.ts";
export * from "./evaluate/evaluate-policy.ts";
export { type JsonParse, type JsonValue, jsonDepthMax } from "./evaluate/json-value.ts";
export { generatedHeading } from "./evaluate/load-policy.ts";
export type { NotHandledPromises } from "./evaluate/not-handled.ts";
export * from "./evaluate/policy-world.ts";
export { type FormatResult, formatPolicy } from "./format/format-policy.ts";
export { annotationsOf, encodeNote, isLabel, noteTag, protectionTag } from "./guest-environments/annotations.ts";
export {
  cacheTag,
  defaultCloudUser,
  deviceTag,
  diskFileTag,
  firmwareTag,
  idPattern,
  idTag,
  isBuildTag,
  isUserName,
  passwordHashPattern,
  tagValues,
} from "./guest-environments/build-tags.ts";
export { contradictionOf, environmentKey } from "./guest-environments/contradiction.ts";
export { dependenciesOf } from "./guest-environments/dependencies.ts";
export { backupPeriodMs, parseMetaTag } from "./guest-environments/meta-tags.ts";
export { isIntactKey, isPublicKey } from "./guest-environments/public-key.ts";
export { addressBits, addressProblem, isInSubnet } from "./guest-environments/static-addresses.ts";
export { canonify } from "./hard-classes/canonify.ts";
export { hardClasses, hostNames } from "./hard-classes/hard-classes.ts";
export type { BrokenDownTime, HostFacts, InterfaceFacts, UserFacts } from "./hard-classes/host-facts.ts";
export { renderDiagnostic } from "./render-diagnostic.ts";
export * from "./syntax/ast.ts";
export { checkFiles } from "./syntax/check-files.ts";
export { closestWord } from "./syntax/closest-word.ts";
export { blockWords } from "./syntax/parse-context.ts";
export { type ParseResult, parsePolicy, policyLengthMax } from "./syntax/parse-policy.ts";
export { positionInString } from "./syntax/parse-string.ts";
