import { writeFileSync } from "node:fs";
import type { IncomingHttpHeaders, RequestListener } from "node:http";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import type { NotifyConfig } from "@berth/runtime/config/notify";
import { expect, onTestFinished, test, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { Channel } from "../../src/notify/channel.ts";
import { deliver } from "../../src/notify/http-delivery.ts";
import { routesTo } from "../../src/notify/http-routes.ts";
import { type Receiver, receiversOf } from "../../src/notify/receivers.ts";
import { alarm, serve } from "./support.ts";

const headline = "größe <!channel> @everyone & ``` is down";
const short = alarm(headline);
const long = alarm(headline, Array(2_000).fill("<😀> & db_1"));
const channelOf = (config: NotifyConfig) => new Channel(receiversOf(config)[0] as Receiver, { write: vi.fn() });
const problemOf = async (config: NotifyConfig, message = short) => (await channelOf(config).send(message))?.message;

/** Each returns what the service would display, or false if the request breaks one of its documented rules. */
const services = {
  slack(body: string) {
    const { text = "" } = JSON.parse(body);
    return text.length <= 4_000 && !/[<>]|&(?!amp;|lt;|gt;)/.test(text) && text.split("```").length === 3 && text;
  },
  discord(body: string) {
    const { content = "", allowed_mentions: mentions } = JSON.parse(body);
    return content.length <= 2_000 && mentions?.parse.length === 0 && content.split("```").length === 3 && content;
  },
  teams(body: string) {
    const { type, attachments: [card] = [] } = JSON.parse(body);
    const isCard =
      card?.contentType === "application/vnd.microsoft.card.adaptive" && card.content.type === "AdaptiveCard";
    return type === "message" && isCard && 2 * body.length <= 28_000 && JSON.stringify(card.content.body);
  },
  ntfy: (body: string, { title }: IncomingHttpHeaders) =>
    Buffer.byteLength(body) < 4_096 && /^=\?utf-8\?B\?[\w+/=]+\?=$/.test(String(title)) && body,
  gotify(body: string, headers: IncomingHttpHeaders) {
    const { message, priority } = JSON.parse(body);
    return headers["content-type"] === "application/json" && Number.isInteger(priority) && message;
  },
};

test.each(Object.keys(services) as (keyof typeof services)[])(
  "%s displays short and long messages in its own format only",
  async (format) => {
    const shown: string[] = [];
    const url = await serve(async (request, response) => {
      const text = services[format](await textOf(request), request.headers);
      if (text) shown.push(text);
      response.writeHead(text ? 200 : 400).end();
    });
    expect(await problemOf({ webhook: url })).toContain("400");
    await problemOf({ webhook: url, webhook_format: format });
    await problemOf({ webhook: [{ url, format }] }, long);
    expect(shown).toEqual([
      expect.stringMatching(/größe.*Sent by h1/s),
      expect.stringMatching(/größe.*😀.*berth status/s),
    ]);
  },
);

test("a webhook keeps its identity in a list, so that hosts of all releases agree on what it was told", () => {
  const [one, other] = ["http://127.0.0.1/a", { file: "/b" }];
  const ids = (webhook: NotifyConfig["webhook"]) => receiversOf({ webhook }).map(({ id }) => id);
  expect(
    ids([
      { url: one, format: "ntfy" },
      { ...other, format: "slack" },
    ]),
  ).toEqual([...ids(one), ...ids(other)]);
});

test.each([
  ["discord", "", "?wait=true"],
  ["discord", "?thread_id=1,2", "?thread_id=1,2&wait=true"],
  ["discord", "?wait=false", "?wait=false"],
  ["slack", "", ""],
] as const)("a %s webhook with the query %j is called with %j", async (format, query, sent) => {
  const paths: unknown[] = [];
  const url = await serve((request, response) => response.end(String(paths.push(request.url))));
  await problemOf({ webhook: url + query, webhook_format: format });
  expect(paths).toEqual([`/T0KEN${sent}`]);
});

test("nothing is sent to a URL that another one is joined to", async () => {
  const listener = vi.fn<RequestListener>((_, response) => response.end());
  const [file, url] = [join(testDirectory(), "url"), await serve(listener)];
  writeFileSync(file, `${url},gotify=${url}`);
  expect(await problemOf({ webhook: { file } })).toContain("only one URL");
  expect(await problemOf({ heartbeat: `${url}, ${url}` })).toContain("several URLs");
  expect(listener).not.toHaveBeenCalled();
});

test("a refusal has the server's reason, without the URL's secrets", async () => {
  const webhook = await serve(({ url }, response) => response.writeHead(404).end(`no such\nhook: ${url}`));
  expect(await problemOf({ webhook })).toBe("the server responded with status 404: no such hook: /***");
});

test.each([
  ["webhook", 307, "/next", true],
  ["webhook", 308, "/next", true],
  ["webhook", 302, "/login", false],
  ["webhook", 307, "/T0KEN", false],
  ["heartbeat", 301, "/next", true],
  ["heartbeat", 307, "http://localhost:PORT/next", false],
])("a %s that gets %i to %s is delivered: %s", async (kind, status, target, isDelivered) => {
  const arrived: unknown[] = [];
  const url = await serve(({ url: path, method, socket }, response) => {
    if (path === "/T0KEN") response.writeHead(status, { location: target.replace("PORT", String(socket.localPort)) });
    else arrived.push(method);
    response.end();
  });
  expect(await problemOf({ [kind]: url })).toEqual(isDelivered ? undefined : expect.stringContaining("not followed"));
  expect(arrived).toEqual(isDelivered ? [kind === "webhook" ? "POST" : "GET"] : []);
});

test.each([() => "900", () => new Date(Date.now() + 900_000).toUTCString()])(
  "the next attempt waits for Retry-After",
  async (value) => {
    const channel = channelOf({
      webhook: await serve((_, response) => response.writeHead(429, { "retry-after": value() }).end()),
    });
    expect(await channel.deliver(short)).toBe(false);
    expect(channel.nextMs - performance.now()).toBeGreaterThan(800_000);
  },
);

test.each([
  ["db_1", "größe"],
  ["größe", "The fleet has news"],
  ["version", undefined],
])("a receiver that refuses any message with %s is told: %s", async (word, subject) => {
  let accepted: string | undefined;
  const webhook = await serve(async (request, response) => {
    const body = await textOf(request);
    if (!body.includes(word)) accepted = JSON.parse(body).subject;
    response.writeHead(accepted ? 200 : 413).end();
  });
  expect(await channelOf({ webhook }).deliver(long)).toBe(subject !== undefined);
  expect(accepted).toEqual(subject && expect.stringContaining(subject));
});

test("a request goes through the host's proxy, unless it is for the loopback", async () => {
  const proxied: unknown[] = [];
  const proxy = await serve(({ url }, response) => response.end(String(proxied.push(url))));
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("http_proxy", new URL(proxy).host).stubEnv("no_proxy", "");
  expect(await problemOf({ webhook: "http://chat.localhost:1/hook" })).toBeUndefined();
  expect(await problemOf({ webhook: await serve((_, response) => response.end()) })).toBeUndefined();
  expect(proxied).toEqual(["http://chat.localhost:1/hook"]);
});

test("the file of a URL may come from Windows, but may not have two URLs", async () => {
  const [file, url] = [join(testDirectory(), "url"), await serve((_, response) => response.end())];
  writeFileSync(file, `\ufeff${url}\r\n`, "utf16le");
  expect(await problemOf({ webhook: { file } })).toBeUndefined();
  writeFileSync(file, `${url}\n${url}\n`);
  expect(await problemOf({ webhook: { file } })).toContain("only one URL");
});

test.each([
  "URL\n# the team's channel\n",
  "URL\r\n# replaces https://old.example.org/hook\r\n",
  "# the team's channel\n\nURL # until May\n",
  "URL\nask Ann for a new one\n",
])("the file %j names its URL", async (content) => {
  const url = await serve(({ url: path }, response) => response.writeHead(path === "/T0KEN" ? 200 : 404).end());
  const file = join(testDirectory(), "url");
  writeFileSync(file, content.replace("URL", url));
  expect(await problemOf({ webhook: { file } })).toBeUndefined();
});

test.each([
  [200, 200, "", "proxy", /^delivered/],
  [403, 200, "", "proxy direct", /^delivered/],
  ["reset", 200, "", "proxy direct", /^delivered/],
  ["silence", 200, "", "proxy direct", /^delivered/],
  [429, 200, "", "proxy", /429/],
  [503, 404, "", "proxy direct", /the proxy in http_proxy, .*503; directly: .*404/],
  [200, 200, "0.0.0.0/8", "direct", /^delivered/],
  [200, 500, "0.0.0.0/8", "direct", /500/],
  [200, "reset", "0.0.0.0/8", "direct proxy", /^delivered/],
])(
  "with %s from the proxy, %s from the receiver and no_proxy=%s, the routes are: %s",
  async (proxy, direct, exempt, routes, result) => {
    const tried: string[] = [];
    const listener =
      (route: string, reply: number | string): RequestListener =>
      (_, response) => {
        tried.push(route);
        if (typeof reply === "number") response.writeHead(reply).end();
        else if (reply === "reset") response.destroy();
      };
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv("http_proxy", new URL(await serve(listener("proxy", proxy))).host).stubEnv("no_proxy", exempt);
    // This address reaches the test's server, but does not count as the loopback.
    const url = Object.assign(new URL(await serve(listener("direct", direct))), { hostname: "0.0.0.0" });
    expect(await deliver(url, 3_000).then(() => "delivered", String)).toMatch(result);
    expect(tried.join(" ")).toBe(routes);
  },
);

test.each([
  ["*", "chat.example.org", "direct"],
  ["other, Example.org", "chat.example.org", "direct"],
  ["*.example.org", "chat.example.org", "direct"],
  ["example.org:443", "example.org", "direct"],
  ["ample.org,example.org:80", "example.org", "proxy direct"],
  ["192.0.2.1-192.0.2.9", "192.0.2.5", "direct"],
  ["2001:db8::/32", "[2001:db8::5]", "direct proxy"],
  ["192.0.2.77/24", "192.0.2.5", "direct proxy"],
  ["[2001:db8::]/32", "[2001:db8::5]", "direct proxy"],
  ["2001:DB8:0::5", "[2001:db8::5]", "direct"],
  ["[2001:db8::5]:443", "[2001:db8::5]", "direct"],
  ["example.org.", "chat.example.org", "direct"],
  ["example.org", "chat.example.org.", "direct"],
  ["192.0.2.0/30,192.0.2.0/99", "192.0.2.5", "proxy direct"],
  ["192.0.2.0/24", "example.org", "proxy direct"],
])("no_proxy=%s gives %s the routes: %s", (exempt, host, routes) => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("https_proxy", "proxy.example.org").stubEnv("no_proxy", exempt);
  expect(
    routesTo(new URL(`https://${host}`))
      .map((route) => (route?.proxy ? "proxy" : "direct"))
      .join(" "),
  ).toBe(routes);
});
