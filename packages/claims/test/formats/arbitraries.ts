import fc from "fast-check";

export const seeded = { seed: 65, numRuns: 300 };
export const host = fc.stringMatching(/^[a-z][a-z0-9.-]{0,20}$/);
/** Contains the characters that the formats use as separators, as far as a name may. */
export const name = fc.string({ unit: fc.constantFrom(..."ab1 .@#!~=(é"), minLength: 1, maxLength: 30 });
export const count = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
export const optional = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 2 });
