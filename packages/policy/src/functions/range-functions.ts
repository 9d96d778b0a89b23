/** No guest depends on a range, such as one of file ages, so it is just a string with both bounds. */
import { scalar } from "../evaluate/policy-value.ts";
import { type FunctionFamily, type ParameterType, parameter, textAt } from "./function-types.ts";
import { parseReal } from "./number-text.ts";

export const rangeFunctions = { irange: rangeOf("int"), rrange: rangeOf("real") };

function rangeOf(type: ParameterType): FunctionFamily[string] {
  return {
    parameters: ["one end", "other end"].map((name) =>
      type === "int"
        ? { name, type, range: [Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY] }
        : parameter(name, type),
    ),
    returns: "range",
    apply: (args) => {
      const ends = [textAt(args, 0), textAt(args, 1)].sort(
        (left, right) => (parseReal(left) ?? Number.MAX_VALUE) - (parseReal(right) ?? Number.MAX_VALUE),
      );
      return scalar(ends.join(","));
    },
  };
}
