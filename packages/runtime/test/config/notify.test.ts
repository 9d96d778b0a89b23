import { mkdirSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { resolveAgentConfig, withFleetLayer } from "../../src/config/agent-config-sources.ts";
import { parseConfigFile } from "../../src/config/config-file.ts";
import { ignoredSettings, readConfigLayers } from "../../src/config/config-reader.ts";
import { fleetValues } from "../../src/config/fleet-settings.ts";
import { webhooksOf } from "../../src/config/notify.ts";

test.each([
  ["mail: -oQ/tmp", "notify.mail: a mail address"],
  ['mail: ["a@example.org\\nBcc: b"]', "a mail address"],
  ["webhook: ftp://ann:s3cret@example.org", "notify.webhook: an http or https URL"],
  ["webhook_format: irc", "discord"],
  ["webhook: [{ url: 'http://ann:s3cret@example.org', format: irc }]", "discord"],
  ["heartbeat: { file: relative }", "notify.heartbeat"],
  ["command: page-me now", "absolute path"],
  ["command: []", "absolute path"],
  ["email: root", 'unknown key "email"'],
])("`%s` is refused with its line, and without its value", (line, problem) => {
  const result = JSON.stringify(parseConfigFile("config.yaml", `notify:\n  ${line}\n`));
  expect(result).toContain("config.yaml:2:");
  expect(result).toContain(JSON.stringify(problem).slice(1, -1));
  expect(result).not.toContain("s3cret");
});

test.each([
  ["notify: { mail: root }", "notify: { heartbeat: 'http://127.0.0.1/' }", ["notify"]],
  ["notify: { mail: root }", "notify: { mail: ops }", []],
  ["guests: { a: { mode: gossip } }", "guests: { a: { on_isolated: run }, b: { mode: gossip } }", ["guests.a"]],
  ["peer_addresses: { h1: [] }", "peer_addresses: { h2: [] }", ["peer_addresses"]],
])("`%s`, and `%s` in conf.d, warn of %j", async (main, fragment, keys) => {
  const directory = testDirectory();
  const init = { file: `${directory}/config.yaml`, env: {} };
  mkdirSync(`${directory}/conf.d`);
  writeFileSync(init.file, main);
  writeFileSync(`${directory}/conf.d/more.yaml`, fragment);
  const { layers } = await readConfigLayers(init);
  expect(ignoredSettings(init, layers).map((text) => text.split(" ")[0])).toEqual(keys);
});

test("the fleet can have several webhooks, and its format does not apply to a host's own", () => {
  const { agent } = fleetValues([
    { key: "notify.webhook", value: "true", secret: { salt: "", text: "http://a/?token=1 ntfy=http://b/" } },
    { key: "notify.webhook_format", value: '"gotify"' },
  ]);
  const used = (local: object) => webhooksOf(withFleetLayer(resolveAgentConfig([local]), agent).notify ?? {});
  expect(used({})).toEqual([
    { url: "http://a/?token=1", format: "gotify" },
    { url: "http://b/", format: "ntfy" },
  ]);
  expect(used({ notify: { webhook: "http://c/" } })).toEqual([{ url: "http://c/", format: "json" }]);
});

const stored = (text: string) => fleetValues([{ key: "notify.webhook", value: "true", secret: { salt: "", text } }]);

function configured(webhook: unknown) {
  const result = parseConfigFile("config.yaml", JSON.stringify({ notify: { webhook } }));
  return result.ok ? webhooksOf(result.agent.notify ?? {}) : result.findings;
}

test.each([",", ", ", " ", " , ", ";", "\n"])("webhooks with %j between them are two receivers", (separator) => {
  const text = `http://a/1,2${separator}ntfy=HTTPS://b/?token=3`;
  const both = (format: string) => [
    { url: "http://a/1,2", format },
    { url: "HTTPS://b/?token=3", format: "ntfy" },
  ];
  expect(webhooksOf(stored(text).agent.notify ?? {})).toEqual(both("json"));
  expect(configured(text)).toEqual(both("json"));
  expect(configured([{ url: text, format: "slack" }])).toEqual(both("slack"));
});

test.each(["http://a/?tags=x,y", "http://a/x,y=1;z", "http://a/?x=1,2&next=https://b/", "http://a/x,"])(
  "the URL %s stays one receiver",
  (url) => {
    expect(webhooksOf(stored(url).agent.notify ?? {})).toEqual([{ url, format: "json" }]);
    expect(configured(url)).toEqual([{ url, format: "json" }]);
  },
);

test("a stored list with an invalid entry is ignored as a whole, and its problem has no secret", () => {
  const { agent, problems } = stored("http://a/,gotfy=http://b/s3cret");
  expect(agent.notify).toBeUndefined();
  expect(problems).toEqual([expect.stringMatching(/^notify.webhook: up to 12 http or https URLs(?!.*s3cret)/)]);
});

test.each(["heartbeat: http://a/,http://b/", "webhook: http://a/,gotfy=http://b/"])(
  "`%s` causes a warning, but does not keep the agent from starting",
  async (line) => {
    const init = { file: `${testDirectory()}/config.yaml`, env: {} };
    writeFileSync(init.file, `notify:\n  ${line}\n`);
    const { layers } = await readConfigLayers(init);
    expect(ignoredSettings(init, layers)).toEqual([expect.stringContaining("has several URLs")]);
  },
);

test("mail addresses may be one string", () => {
  expect(parseConfigFile("config.yaml", "notify:\n  mail: ops@example.org, root\n")).toMatchObject({
    agent: { notify: { mail: ["ops@example.org", "root"] } },
  });
});
