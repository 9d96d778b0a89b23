import { scalar } from "../evaluate/policy-value.ts";
import { evaluateArithmetic } from "./arithmetic.ts";
import { itemsOfArgument } from "./collection-argument.ts";
import { type Argument, type FunctionFamily, parameter, textAt } from "./function-types.ts";
import { parseLenientInteger, parseReal, printInteger, printReal } from "./number-text.ts";

/** Returns an integer argument, or 0 if it is invalid, which the argument check has already reported. */
export function numberAt(args: readonly Argument[], index: number): number {
  return parseLenientInteger(textAt(args, index)) ?? 0;
}

export const numberFunctions = {
  sum: aggregate((numbers) => numbers.reduce((total, each) => total + each, 0)),
  product: aggregate((numbers) => numbers.reduce((total, each) => total * each, 1)),
  mean: aggregate((numbers) => numbers.reduce((total, each) => total + each, 0) / numbers.length, 1),
  variance: aggregate((numbers) => {
    const mean = numbers.reduce((total, each) => total + each, 0) / numbers.length;
    const squares = numbers.reduce((total, each) => total + (each - mean) ** 2, 0);
    return numbers.length < 2 ? 0 : squares / (numbers.length - 1);
  }, 1),
  eval: {
    parameters: [
      parameter("expression"),
      parameter("kind", "string", ["math", "class"]),
      parameter("notation", "string", ["infix"]),
    ],
    optional: 2,
    returns: "string",
    apply: (args) => {
      const value = evaluateArithmetic(textAt(args, 0));
      if (textAt(args, 1) === "class") return value !== undefined && value !== 0;
      return scalar(value === undefined ? "" : printFloat(value));
    },
  },
  int: {
    parameters: [parameter("number")],
    returns: "int",
    apply: (args) => {
      const value = parseReal(textAt(args, 0)) ?? parseLenientInteger(textAt(args, 0));
      return value === undefined || !Number.isFinite(value)
        ? undefined
        : scalar(printInteger(Math.trunc(value)), "int");
    },
  },
  isgreaterthan: comparison((order) => order > 0),
  islessthan: comparison((order) => order < 0),
} satisfies FunctionFamily;

/** Formats a real, with C's spelling of NaN and infinity. */
function printFloat(value: number): string {
  if (Number.isNaN(value)) return "nan";
  return Number.isFinite(value) ? printReal(value) : value < 0 ? "-inf" : "inf";
}

/** Parses a leading number. As observed in CFEngine, `2k` is 2 and a non-numeric string is 0. */
function leadingNumber(text: string): number {
  return /^\s*0x[0-9a-f]/i.test(text) ? Number.parseInt(text, 16) : Number.parseFloat(text) || 0;
}

/** @param minCount the number of items required for a result. @default 0 */
function aggregate(combine: (numbers: readonly number[]) => number, minCount = 0): FunctionFamily[string] {
  return {
    parameters: [parameter("list", "list")],
    returns: "real",
    apply: (args, context) => {
      const numbers = itemsOfArgument(args[0], context)?.map(leadingNumber);
      if (numbers === undefined || numbers.length < minCount) return undefined;
      return scalar(printReal(combine(numbers)), "real");
    },
  };
}

const beginsAsNumber = /^\s*[-+]?\.?\d/;

/** As observed in CFEngine, a percentage is negative, one trailing letter is ignored, and `1.5.2` is unordered. */
function comparedNumber(text: string): number | undefined {
  if (/\d(?:\.\d+\.| +\S)/.test(text)) return undefined;
  return text.endsWith("%") ? -Number.parseFloat(text) : (parseReal(text) ?? parseReal(text.slice(0, -1)));
}

/** Compares numerically if both operands are numbers, and otherwise as strings. */
function comparison(holds: (order: number) => boolean): FunctionFamily[string] {
  return {
    parameters: [parameter("left"), parameter("right")],
    returns: "class",
    apply: (args) => {
      const [left, right] = [textAt(args, 0), textAt(args, 1)];
      if (beginsAsNumber.test(left) && beginsAsNumber.test(right)) {
        const order = (comparedNumber(left) ?? Number.NaN) - (comparedNumber(right) ?? Number.NaN);
        return !Number.isNaN(order) && holds(order);
      }
      return holds(left < right ? -1 : left > right ? 1 : 0);
    },
  };
}
