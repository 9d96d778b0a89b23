/** Time functions. They all use the start time of the evaluation, so `now` is constant within it. */
import { scalar } from "../evaluate/policy-value.ts";
import { daySeconds, secondsOf } from "./calendar.ts";
import { dateText } from "./date-text.ts";
import {
  type Argument,
  type FunctionContext,
  type FunctionFamily,
  type Parameter,
  parameter,
  textAt,
} from "./function-types.ts";
import { numberAt } from "./number-functions.ts";

function timeParts(years: readonly [number, number], secondsMax: number): readonly Parameter[] {
  return ["years", "months", "days", "hours", "minutes", "seconds"].map((name) => {
    const range = name === "years" ? years : ([0, name === "seconds" ? secondsMax : 1000] as const);
    return { ...parameter(name, "int"), range };
  });
}

const span = timeParts([0, 1000], 40_000);

export const timeFunctions = {
  now: { parameters: [], returns: "int", apply: (_args, { facts }) => scalar(String(facts.epochSeconds), "int") },
  ago: {
    parameters: span,
    returns: "int",
    apply: (args, { facts }) => scalar(String(Math.max(0, facts.epochSeconds - spanSeconds(args))), "int"),
  },
  accumulated: {
    parameters: span,
    returns: "int",
    apply: (args) => scalar(String(spanSeconds(args)), "int"),
  },
  on: {
    parameters: timeParts([1970, 3000], 1000),
    returns: "int",
    apply: (args, context) => scalar(String(timestampOf(args, context)), "int"),
  },
  laterthan: {
    parameters: timeParts([0, 10_000], 40_000),
    returns: "class",
    apply: (args, context) => context.facts.epochSeconds > timestampOf(args, context),
  },
  strftime: {
    parameters: [
      parameter("clock", "string", ["gmtime", "localtime"]),
      parameter("format"),
      parameter("seconds since 1970", "int"),
    ],
    returns: "string",
    apply: (args, { world }) => {
      const timestamp = numberAt(args, 2);
      const ahead = textAt(args, 0) === "localtime" ? (world.secondsAheadOfGmt?.(timestamp) ?? 0) : 0;
      return scalar(dateText(textAt(args, 1), timestamp, ahead));
    },
  },
  splayclass: {
    parameters: [parameter("name"), parameter("period", "string", ["daily", "hourly"])],
    returns: "class",
    apply: (args, { facts: { localTime } }) => {
      const hours = textAt(args, 1) === "daily" ? 24 : 1;
      const slot = Math.floor((splayHash(textAt(args, 0)) * hours * slotsPerHour) / splayHashMax);
      const minutes = (hours === 1 ? 0 : localTime.hour * 60) + localTime.minute;
      return slot === Math.floor(minutes / 5);
    },
  },
} satisfies FunctionFamily;

/** A splay class is true for one five-minute slot of its hour or day. */
const slotsPerHour = 12;
const splayHashMax = 8192;

/** As observed in CFEngine, a year counts as 365 days and a month as 30. */
function spanSeconds(args: readonly Argument[]): number {
  const days = numberAt(args, 0) * 365 + numberAt(args, 1) * 30 + numberAt(args, 2);
  return days * daySeconds + numberAt(args, 3) * 3600 + numberAt(args, 4) * 60 + numberAt(args, 5);
}

/** As observed in CFEngine, months and days count from 0, so `on(2020, 0, 0, 0, 0, 0)` is January 1. */
function timestampOf(args: readonly Argument[], { world }: FunctionContext): number {
  const seconds = secondsOf({
    year: numberAt(args, 0),
    month: numberAt(args, 1) + 1,
    day: numberAt(args, 2) + 1,
    hour: numberAt(args, 3),
    minute: numberAt(args, 4),
    second: numberAt(args, 5),
  });
  return seconds - (world.secondsAheadOfGmt?.(seconds) ?? 0);
}

/** Bob Jenkins' one-at-a-time hash, 0 to 8191, so that `splayclass` assigns the same time slots as in cf-agent. */
function splayHash(text: string): number {
  let hash = 0;
  for (const byte of utf8Bytes(text)) {
    hash = (hash + byte) >>> 0;
    hash = (hash + (hash << 10)) >>> 0;
    hash = (hash ^ (hash >>> 6)) >>> 0;
  }
  hash = (hash + (hash << 3)) >>> 0;
  hash = (hash ^ (hash >>> 11)) >>> 0;
  hash = (hash + (hash << 15)) >>> 0;
  return hash % 8192;
}

/** Encodes a string as UTF-8, because CFEngine counts and hashes bytes. */
function utf8Bytes(text: string): number[] {
  const bytes: number[] = [];
  for (const character of text) {
    const code = character.codePointAt(0) ?? 0;
    if (code < 0x80) bytes.push(code);
    else if (code < 0x800) bytes.push(0xc0 | (code >> 6), tail(code));
    else if (code < 0x1_0000) bytes.push(0xe0 | (code >> 12), tail(code >> 6), tail(code));
    else bytes.push(0xf0 | (code >> 18), tail(code >> 12), tail(code >> 6), tail(code));
  }
  return bytes;
}

function tail(code: number): number {
  return 0x80 | (code & 0x3f);
}
