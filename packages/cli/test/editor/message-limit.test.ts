import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, it } from "vitest";
import { limitMessages, maxMessageBytes } from "../../src/editor/message-limit.ts";

const pass = (chunks: Iterable<string>) => text(Readable.from(chunks).pipe(limitMessages()));
const oversized = `Content-Length: ${maxMessageBytes + 1}\r\n\r\n`;

it("passes messages through however they are chunked, even if a body contains a header", async () => {
  const messages = `Content-Length: ${oversized.length}\r\n\r\n${oversized}`.repeat(2);
  expect(await pass([messages])).toBe(messages);
  expect(await pass([...messages])).toBe(messages);
});

it("rejects an oversized message at its header, and an unterminated header", async () => {
  await expect(pass(["Content-Length: 2\r\n\r\n{}", oversized])).rejects.toThrow(
    "64.1 MiB exceeds the limit of 64 MiB",
  );
  await expect(pass(["\0".repeat(10_000)])).rejects.toThrow("header exceeds the limit of 8 KiB");
});
