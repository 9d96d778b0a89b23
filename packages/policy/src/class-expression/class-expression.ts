/**
 * A Boolean expression over the classes defined on a host, such as `linux.(ubuntu|debian).!weekend`. `!` binds
 * tightest, then `.` or `&` (and), then `|` or `||` (or).
 */
export type ClassExpression = ClassName | ClassNot | ClassAnd | ClassOr;

export interface ClassName {
  readonly kind: "class";
  readonly name: string;
}

export interface ClassNot {
  readonly kind: "not";
  readonly operand: ClassExpression;
}

export interface ClassAnd {
  readonly kind: "and";
  /** At least two operands. */
  readonly operands: readonly ClassExpression[];
}

export interface ClassOr {
  readonly kind: "or";
  /** At least two operands. */
  readonly operands: readonly ClassExpression[];
}

/** `isSet` gets each class name as written, and must handle namespaces, `any` and letter case. */
export function evaluateClassExpression(expression: ClassExpression, isSet: (name: string) => boolean): boolean {
  switch (expression.kind) {
    case "class":
      return isSet(expression.name);
    case "not":
      return !evaluateClassExpression(expression.operand, isSet);
    case "and":
      return expression.operands.every((operand) => evaluateClassExpression(operand, isSet));
    case "or":
      return expression.operands.some((operand) => evaluateClassExpression(operand, isSet));
  }
}

export function classNamesOf(expression: ClassExpression): readonly string[] {
  const names = new Set<string>();
  collectNames(expression, names);
  return [...names];
}

function collectNames(expression: ClassExpression, names: Set<string>): void {
  switch (expression.kind) {
    case "class":
      names.add(expression.name);
      return;
    case "not":
      collectNames(expression.operand, names);
      return;
    case "and":
    case "or":
      for (const operand of expression.operands) collectNames(operand, names);
  }
}
