import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import type { NotifyConfig } from "@berth/runtime/config/notify";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { mailText } from "../../src/notify/mail.ts";
import { receiversOf } from "../../src/notify/receivers.ts";
import { alarm, serve } from "./support.ts";

const headline = 'größe "$(id)"\r\nBcc: other@example.org';
const message = alarm(headline, ["password=hunter2"]);
const send = async (config: NotifyConfig, timeoutMs?: number) => receiversOf(config, timeoutMs)[0]?.send(message);

test("a name adds no header to a mail, and a secret in a reason is hidden", () => {
  const [headers = "", body = ""] = mailText(message, ["root"], undefined).split("\n\n");
  const words = [...headers.matchAll(/=\?utf-8\?B\?(.*?)\?=/g)].map(([, word = ""]) => Buffer.from(word, "base64"));
  expect(headers).toMatch(/^Message-ID: <\S+@\S+>$/m);
  expect(headers).not.toContain("Bcc");
  expect(words.join("")).toBe('[berth shop] größe "$(id)"  Bcc: other@example.org');
  expect(String(Buffer.from(body, "base64"))).toContain("password=***");
});

test("a command gets the message as data", async () => {
  const file = join(testDirectory(), "message");
  await send({ command: ["/bin/sh", "-c", '{ printenv BERTH_SUBJECT; cat; } > "$0"', file] });
  expect(readFileSync(file, "utf8")).toBe(`${message.subject}\n${JSON.stringify(message)}\n`);
});

test("a webhook whose URL is in a file gets the message and the credentials", async () => {
  const seen: unknown[] = [];
  const file = join(testDirectory(), "url");
  const url = await serve(async (request, response) => {
    seen.push(request.url, request.headers.authorization, await json(request));
    response.end();
  });
  writeFileSync(file, `${url}\n`);
  await send({ webhook: { file } });
  expect(seen).toEqual(["/T0KEN", `Basic ${btoa("ann:s3cret")}`, message]);
});

test("a receiver that refuses or hangs fails without showing its URL", async () => {
  const webhook = await serve((_, response) => response.writeHead(503).end());
  await expect(send({ webhook })).rejects.toThrow(/^the server responded with status 503$/);
  await expect(send({ webhook: await serve(() => {}) }, 100)).rejects.toThrow(
    /^the server did not respond within 0.1 s$/,
  );
  await expect(send({ command: ["/bin/sleep", "60"] }, 100)).rejects.toThrow("did not finish within 0.1 s");
  expect(JSON.stringify(receiversOf({ webhook }))).not.toMatch(/s3cret|T0KEN/);
});
