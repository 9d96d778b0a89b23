import { expect, it } from "vitest";
import { requestLimits } from "../../src/api/http-connection.ts";
import { routes } from "../../src/api/route-table.ts";
import { ApiFixture } from "./api-fixture.ts";

const { bodyBytes, headerBytes, listItems, fields, depth } = requestLimits;
const manyFields = Array.from({ length: fields + 1 }, (_, at): [string, string] => [`f${at}`, "1"]);

it.each(routes.map(({ method, path }) => [method, path]))(
  "%s %s refuses a request that exceeds a limit, and names the limit",
  async (method, path) => {
    const fixture = new ApiFixture();
    await fixture.serve();
    const head = (target: string, more = "") =>
      fixture.rawBytes(`${method} ${target} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n${more}\r\n`);
    const refusal = (status: number, limit: number) =>
      new RegExp(`^HTTP/1.1 ${status} .*"message":".* ${limit}\\b`, "s");
    expect(await head(path, `Content-Length: ${bodyBytes + 1}\r\n`)).toMatch(refusal(413, bodyBytes));
    expect(await head(`${path}?q=${"x".repeat(headerBytes)}`)).toMatch(refusal(431, headerBytes));
    expect(await head(`${path}?${new URLSearchParams(manyFields)}`)).toMatch(refusal(400, fields));
    if (method === "GET") return;
    for (const [body, limit] of [
      [JSON.stringify({ list: Array(listItems + 1).fill(0) }), listItems],
      [JSON.stringify(Object.fromEntries(manyFields)), fields],
      [`${'{"a":'.repeat(20_000)}1${"}".repeat(20_000)}`, depth],
    ] as const) {
      expect(await fixture.raw(method, path, body)).toMatchObject({
        status: 400,
        text: expect.stringContaining(` ${limit}`),
      });
    }
  },
);
