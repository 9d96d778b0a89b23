/**
 * Evaluates the arithmetic of `eval`: `+ - * / % ^ **`, comparisons, parentheses, a few functions and constants, and
 * the decimal suffixes k to p. As observed in cf-agent, all operators are left-associative, including powers, and text
 * after a complete expression is ignored.
 */
const functions: Readonly<Record<string, (value: number) => number>> = {
  ceil: Math.ceil,
  floor: Math.floor,
  log10: Math.log10,
  log2: Math.log2,
  log: Math.log,
  sqrt: Math.sqrt,
  sin: Math.sin,
  cos: Math.cos,
  tan: Math.tan,
  asin: Math.asin,
  acos: Math.acos,
  atan: Math.atan,
  abs: Math.abs,
  step: (value) => (value < 0 ? 0 : 1),
};

const constants: Readonly<Record<string, number>> = {
  log2e: Math.LOG2E,
  log10e: Math.LOG10E,
  ln2: Math.LN2,
  ln10: Math.LN10,
  sqrt2: Math.SQRT2,
  sqrt1_2: Math.SQRT1_2,
  pi: Math.PI,
  e: Math.E,
};

const units = ["k", "m", "g", "t", "p"];

const levels: readonly Readonly<Record<string, (left: number, right: number) => number>>[] = [
  {
    "==": (left, right) => Number(left === right),
    "<=": (left, right) => Number(left <= right),
    ">=": (left, right) => Number(left >= right),
    "<": (left, right) => Number(left < right),
    ">": (left, right) => Number(left > right),
  },
  { "+": (left, right) => left + right, "-": (left, right) => left - right },
  { "*": (left, right) => left * right, "/": (left, right) => left / right, "%": (left, right) => left % right },
  { "^": (left, right) => left ** right, "**": (left, right) => left ** right },
];

interface Reader {
  readonly text: string;
  at: number;
  depth: number;
}

const depthMax = 100;

/** Evaluates the expression at the start of `text`, or returns `undefined` if there is none. An empty string is 0. */
export function evaluateArithmetic(text: string): number | undefined {
  if (text.trim() === "") return 0;
  return readLevel({ text, at: 0, depth: 0 }, 0);
}

function readLevel(reader: Reader, level: number): number | undefined {
  const operators = levels[level];
  if (operators === undefined) return readPrimary(reader);
  let value = readLevel(reader, level + 1);
  while (value !== undefined) {
    const before = reader.at;
    const operator = operatorAt(reader, operators);
    const right = operator === undefined ? undefined : readLevel(reader, level + 1);
    if (operator === undefined || right === undefined) {
      reader.at = before;
      return value;
    }
    value = operators[operator]?.(value, right);
  }
  return undefined;
}

/** Reads an operator by longest match, so that `**` is not taken for `*`. */
function operatorAt(reader: Reader, operators: Readonly<Record<string, unknown>>): string | undefined {
  const found = take(reader, /\*\*|==|<=|>=|[-+*/%^<>]/y)?.[0];
  return found !== undefined && found in operators ? found : undefined;
}

function readPrimary(reader: Reader): number | undefined {
  if (take(reader, /\(/y) !== undefined) return readBracket(reader);
  const number = take(reader, /(-?(?:\d+(?:\.\d*)?|\.\d+))\s*([kmgtp]?)/iy);
  if (number !== undefined) return Number(number[1]) * 1000 ** (units.indexOf((number[2] ?? "").toLowerCase()) + 1);
  const call = take(reader, /([a-z]+(?:10|2)?)\s*\(/y);
  const called = functions[call?.[1] ?? ""];
  if (called !== undefined) {
    const value = readBracket(reader);
    return value === undefined ? undefined : called(value);
  }
  if (call !== undefined) reader.at -= call[0].length;
  return constants[take(reader, /log2e|log10e|ln2|ln10|sqrt2|sqrt1_2|pi|e/y)?.[0] ?? ""];
}

function readBracket(reader: Reader): number | undefined {
  reader.depth += 1;
  const value = reader.depth > depthMax ? undefined : readLevel(reader, 0);
  reader.depth -= 1;
  return take(reader, /\)/y) === undefined ? undefined : value;
}

function take(reader: Reader, token: RegExp): RegExpExecArray | undefined {
  while (/\s/.test(reader.text[reader.at] ?? "")) reader.at += 1;
  token.lastIndex = reader.at;
  const match = token.exec(reader.text) ?? undefined;
  if (match !== undefined) reader.at += match[0].length;
  return match;
}
