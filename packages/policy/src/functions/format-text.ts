import { printJson } from "../evaluate/json-value.ts";
import type { PolicyValue } from "../evaluate/policy-value.ts";
import { fixedText, parseReal } from "./number-text.ts";
import { utf8Length, utf8Prefix } from "./text-bytes.ts";

/**
 * Result of `format("%-5s %05d", ...)`, which supports the printf conversions d, o, x, f and s, and CFEngine's S for
 * lists and data containers. Other conversions yield `(unhandled format)`, as in CFEngine. A missing argument is an
 * error, and extra arguments are ignored.
 */
export type FormatResult =
  | { readonly ok: true; readonly text: string }
  | { readonly ok: false; readonly error: string };

const conversion = /%([-+ 0#]*)(\d{0,4})(?:\.(\d{0,3}))?(?:ll?|L)?([a-zA-Z%])/g;

interface Conversion {
  readonly flags: string;
  readonly width: number;
  readonly precision: number | undefined;
  readonly letter: string;
}

export interface FormatArgument {
  readonly text: string;
  readonly value: PolicyValue;
}

export function formatText(pattern: string, args: readonly FormatArgument[]): FormatResult {
  let next = 0;
  let missing = false;
  const text = pattern.replace(
    conversion,
    (_, flags: string, width: string, precision: string | undefined, letter: string) => {
      if (letter === "%") return "%";
      const argument = args[next];
      next += 1;
      if (argument === undefined || (letter === "S" && argument.value.kind === "scalar")) missing = true;
      const parsed = {
        flags,
        width: Number(width || "0"),
        precision: precision === undefined ? undefined : Number(precision),
        letter,
      };
      return argument === undefined ? "" : pad(convert(parsed, argument), parsed);
    },
  );
  // As observed in CFEngine, a lone trailing `%` is dropped.
  const whole = /(?:^|[^%])(?:%%)*%$/.test(pattern) ? text.slice(0, -1) : text;
  return missing
    ? { ok: false, error: `the pattern takes ${next} values (%S a list or container), ${args.length} are given` }
    : { ok: true, text: whole };
}

function convert({ letter, precision, flags }: Conversion, { text, value: whole }: FormatArgument): string {
  const real = parseReal(text) ?? 0;
  const sign = flags.includes("+") && real >= 0 ? "+" : "";
  switch (letter) {
    case "d":
      return sign + digits(String(integerOf(text)), precision);
    case "o":
      return digits(integerOf(text).toString(8), precision);
    case "x":
      return digits(integerOf(text).toString(16), precision);
    case "f":
      return sign + fixedText(real, Math.min(precision ?? 6, 100));
    case "s":
      return precision === undefined ? text : utf8Prefix(text, precision);
    case "S":
      return printCollection(whole);
    default:
      return "(unhandled format)";
  }
}

function integerOf(text: string): bigint {
  return BigInt(/^\s*[-+]?\d{1,18}/.exec(text)?.[0]?.trim() ?? "0");
}

function digits(text: string, precision: number | undefined): string {
  const negative = text.startsWith("-");
  const padded = (negative ? text.slice(1) : text).padStart(precision ?? 0, "0");
  return negative ? `-${padded}` : padded;
}

function pad(text: string, { flags, width, letter }: Conversion): string {
  // The width is in bytes, as in C.
  const blanks = " ".repeat(Math.max(0, width - utf8Length(text)));
  if (flags.includes("-")) return text + blanks;
  if (!flags.includes("0") || letter === "s" || letter === "S") return blanks + text;
  const sign = /^[-+]/.exec(text)?.[0] ?? "";
  return sign + text.slice(sign.length).padStart(width - sign.length, "0");
}

/** As observed in CFEngine, `%S` prints a list as `{ "a", "b" }` with only quotes escaped, and a container as JSON. */
function printCollection(value: PolicyValue): string {
  if (value.kind === "data") return printJson(value.json);
  if (value.kind === "list")
    return value.items.length === 0
      ? "{  }"
      : `{ ${value.items.map((item) => `"${item.replaceAll('"', '\\"')}"`).join(", ")} }`;
  return value.text;
}
