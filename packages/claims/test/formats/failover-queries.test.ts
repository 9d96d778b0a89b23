import fc from "fast-check";
import { expect, test } from "vitest";
import {
  decodeQuery,
  decodeResponse,
  encodeQuery,
  encodeResponse,
  guestsOf,
  paginate,
} from "../../src/formats/failover-queries.ts";
import { seeded } from "./arbitraries.ts";

/** A datagram has 512 bytes, of which its head and signature take 106. */
const textBytesMax = 406;
const names = fc.array(fc.string({ unit: "binary", minLength: 1, maxLength: 40 }), { maxLength: 300, size: "max" });

test("every guest is in one page, and each page and its response fit a datagram", () => {
  fc.assert(
    fc.property(names, names, (running, stopped) => {
      const pages = paginate(running, stopped);
      expect(pages.flatMap((page) => page.running)).toEqual(running);
      expect(pages.flatMap((page) => page.stopped)).toEqual(stopped);
      for (const query of pages) {
        const response = { page: query.page, verdicts: guestsOf(query).map(() => "refuses" as const) };
        expect(decodeQuery(encodeQuery(query))).toEqual(query);
        expect(decodeResponse(encodeResponse(response))).toEqual(response);
        for (const text of [encodeQuery(query), encodeResponse(response)])
          expect(new TextEncoder().encode(text).length).toBeLessThanOrEqual(textBytesMax);
      }
    }),
    { ...seeded, numRuns: 20 },
  );
});

test("an echoed query is no response", () => {
  expect(decodeResponse(encodeQuery({ page: 0, running: ["a"], stopped: ["b"] }))).toBeUndefined();
});

test.each([
  "",
  "null",
  "{",
  '{"version":2,"page":0,"running":[],"stopped":[]}',
  '{"version":1,"page":0,"running":[1]}',
])("the text %j is no query", (text) => {
  expect(decodeQuery(text)).toBeUndefined();
});
