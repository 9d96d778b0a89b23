import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import type { NotifyConfig } from "@berth/runtime/config/notify";
import { expect, onTestFinished, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { mailText } from "../../src/notify/mail.ts";
import { notification } from "../../src/notify/message.ts";
import { receiversOf } from "../../src/notify/receivers.ts";

const headline = 'größe "$(id)"\r\nBcc: other@example.org';
const started = [
  {
    code: "X",
    level: "now" as const,
    title: "",
    headline,
    lines: ["password=hunter2"],
    what_to_do: "",
    guests: [],
    needs_look: true,
  },
];
const message = notification(
  { fleet: "shop", host: "h1", at: "2026-01-01T00:00:00Z" },
  { outages: [], started, cleared: [] },
);
const send = async (config: NotifyConfig, timeoutMs?: number) => receiversOf(config, timeoutMs)[0]?.send(message);

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server, "listening");
  return `http://ann:s3cret@127.0.0.1:${(server.address() as AddressInfo).port}/T0KEN`;
}

test("a name adds no header to a mail, and a secret in a reason is hidden", () => {
  const [headers = "", body = ""] = mailText(message, ["root"], undefined).split("\n\n");
  const words = [...headers.matchAll(/=\?utf-8\?B\?(.*?)\?=/g)].map(([, word = ""]) => Buffer.from(word, "base64"));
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
