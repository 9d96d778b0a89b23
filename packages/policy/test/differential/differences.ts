import type { Diagnostic } from "@berth/model";

/** An intentional difference between Berth and cf-promises 3.21. The package's README lists each by its title. */
export interface Difference {
  readonly title: string;
  readonly acceptedBy: "cf-promises" | "berth";
  /** `errors` are Berth's and are empty if it accepts the policy. `output` is that of cf-promises. */
  explains(errors: readonly Diagnostic[], output: string, policy: string): boolean;
}

function onlyOurs(title: string, codes: readonly string[]): Difference {
  return { title, acceptedBy: "cf-promises", explains: (errors) => errors.some(({ code }) => codes.includes(code)) };
}

function onlyTheirs(title: string, message: RegExp, policyHolds = /(?:)/): Difference {
  return {
    title,
    acceptedBy: "berth",
    explains: (_, output, policy) => message.test(output) && policyHolds.test(policy),
  };
}

export const differences: readonly Difference[] = [
  onlyOurs("A promise type or body type that does not exist is an error", [
    "POLICY_UNKNOWN_PROMISE_TYPE",
    "POLICY_UNKNOWN_BODY_TYPE",
  ]),
  onlyOurs("An empty promiser of a guest is an error", ["POLICY_EMPTY_PROMISER"]),
  onlyOurs("An attribute given twice in a guest's promise, or twice under one guard of its body, is an error", [
    "POLICY_DUPLICATE_ATTRIBUTE",
  ]),
  onlyOurs("A bundle that is reached or a body that is used must exist, and must get as many arguments as it takes", [
    "POLICY_UNDEFINED_BUNDLE",
    "POLICY_UNDEFINED_BODY",
    "POLICY_WRONG_ARGUMENT_COUNT",
  ]),
  onlyOurs("A class expression is read to its end", [
    "CLASS_EXPRESSION_EXTRA_PARENTHESIS",
    "CLASS_EXPRESSION_MISSING_OPERATOR",
    "CLASS_EXPRESSION_MISSING_NAME",
    "CLASS_EXPRESSION_BAD_CHARACTER",
    "CLASS_EXPRESSION_UNCLOSED_PARENTHESIS",
    "CLASS_EXPRESSION_DOUBLE_AND",
    "CLASS_EXPRESSION_DOUBLE_NOT",
  ]),
  onlyOurs("A quoted guard without variables must be a class expression, so it is not empty", [
    "CLASS_EXPRESSION_EMPTY",
  ]),
  {
    title: "A guard ends with two colons, not with three or more",
    acceptedBy: "cf-promises",
    explains: (_errors, _output, policy) => /:::|: ?::/.test(policy),
  },
  onlyOurs("A block's name has no namespace prefix; body file control sets it", ["POLICY_QUALIFIED_NAME"]),
  onlyOurs("The words bundle, body and promise cannot be used as names", ["POLICY_RESERVED_WORD"]),
  onlyOurs("An @if has one @else", ["POLICY_MACRO_SECOND_ELSE"]),
  onlyOurs("A file that contains NUL characters is rejected", ["POLICY_NOT_TEXT"]),
  onlyOurs("A self-referential variable is an error", ["POLICY_VARIABLE_CIRCLE"]),
  {
    title: "A guest promise is fully validated: its host, type and expanded values",
    acceptedBy: "cf-promises",
    explains: (errors) => errors.some(({ code }) => code.startsWith("GUEST_")),
  },
  onlyTheirs("A promise type and a guard may share a line", /syntax error/, /^[ \t]*\w+:[ \t]+[\w.|&!()]+[ \t]*::/m),
  onlyTheirs(
    "Whitespace is allowed around a class expression, its operators and its parentheses",
    /Syntax error in context string|Context string is invalid/,
    /^ *[^"'\n]*(?:[!(|.&] |[ ][)|.&])[^"'\n]*::|=> [^;]*["'](?: [^"'\n]*|[^"'\n]* )["']/m,
  ),
  onlyTheirs(
    "env_spec_file, the old name of env_spec, is accepted with a warning",
    /Unknown attribute 'env_spec_file'/,
  ),
  onlyTheirs("environment_host may be a class expression", /Scalar value is out of range/, /environment_host/),
  onlyTheirs("environment_type may be zone_net", /Selection is out of bounds/, /zone_net/),
  onlyTheirs(
    "A value that contains a variable is validated after expansion",
    /Selection is out of bounds|out of range/,
    /=> *["'`][^"'`]*\$[({]/,
  ),
];
