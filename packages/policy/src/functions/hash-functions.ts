import { list, scalar } from "../evaluate/policy-value.ts";
import { type DigestName, digestNames } from "../evaluate/policy-world.ts";
import { canonify } from "../hard-classes/canonify.ts";
import { itemsOfArgument } from "./collection-argument.ts";
import {
  type Argument,
  type FunctionContext,
  type FunctionFamily,
  parameter,
  signedParameter,
  textAt,
} from "./function-types.ts";
import { numberAt } from "./number-functions.ts";

const kind = parameter("kind", "string", digestNames);

export const hashFunctions = {
  hash: { parameters: [parameter("string"), kind], returns: "string", apply: digestOf("text") },
  file_hash: { parameters: [parameter("file", "path"), kind], returns: "string", apply: digestOf("file") },
  hashmatch: {
    parameters: [parameter("file", "path"), kind, parameter("hash")],
    returns: "class",
    apply: (args, context) => digestOf("file")(args, context)?.text === textAt(args, 2).toLowerCase(),
  },
  canonifyuniquely: {
    parameters: [parameter("string")],
    returns: "string",
    apply: (args, { world }) => {
      const text = textAt(args, 0);
      const digest = world.digest?.("sha1", { text });
      return digest === undefined ? undefined : scalar(`${canonify(text)}_${digest}`);
    },
  },
  shuffle: {
    parameters: [parameter("list", "list"), parameter("seed")],
    returns: "slist",
    // The order is deterministic for a seed, but differs from that of cf-agent.
    apply: (args, context, position) => {
      context.recordUncertainty("shuffle, whose order differs from cf-agent's", position);
      const keyed = itemsOfArgument(args[0], context)?.map((item, index) => ({
        item,
        key: context.world.digest?.("sha256", { text: `${textAt(args, 1)} ${index} ${item}` }) ?? "",
      }));
      return keyed && list(keyed.sort((left, right) => (left.key < right.key ? -1 : 1)).map(({ item }) => item));
    },
  },
  hash_to_int: {
    parameters: [signedParameter("from"), signedParameter("below"), parameter("string")],
    returns: "int",
    apply: (args, context) => numberIn(textAt(args, 2), args, context),
  },
  randomint: {
    parameters: [signedParameter("from"), signedParameter("below")],
    returns: "int",
    // Repeated passes must get the same result, so the seed is the evaluation's start time and the call's position.
    apply: (args, context, { file, line, column }) =>
      numberIn(`${context.facts.epochSeconds} ${file}:${line}:${column}`, args, context),
  },
} satisfies FunctionFamily;

function digestOf(source: "text" | "file") {
  return (args: readonly Argument[], { world }: FunctionContext) => {
    const name = digestNames.find((each): each is DigestName => each === textAt(args, 1));
    const of = source === "text" ? { text: textAt(args, 0) } : { file: textAt(args, 0) };
    const digest = name === undefined ? undefined : world.digest?.(name, of);
    return digest === undefined ? undefined : scalar(digest);
  };
}

/** As observed in CFEngine, this uses the first eight bytes of the string's SHA-256, little-endian. */
function numberIn(text: string, args: readonly Argument[], { world }: FunctionContext) {
  const [from = 0, below = 0] = [numberAt(args, 0), numberAt(args, 1)].sort((left, right) => left - right);
  const bytes = world.digest?.("sha256", { text })?.slice(0, 16).match(/../g)?.reverse().join("");
  if (bytes === undefined) return undefined;
  return scalar(String(Number(BigInt(`0x${bytes}`) % BigInt(Math.max(1, below - from))) + from), "int");
}
