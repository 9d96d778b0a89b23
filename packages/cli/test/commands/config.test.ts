import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileSchema, parseConfigFile } from "@berth/runtime/config/config-file";
import { expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { run } from "../support/terminal-double.ts";

function files(mainText: string, extraText = "") {
  const directory = testDirectory();
  mkdirSync(join(directory, "conf.d"));
  const [main, extra] = [join(directory, "config.yaml"), join(directory, "conf.d", "10-extra.yaml")];
  writeFileSync(main, mainText);
  writeFileSync(extra, extraText);
  return { main, extra };
}

it("shows each value in file syntax, with its effective source", async () => {
  const { main, extra } = files(
    "weight: 2\nlog_level: warn\nclasses: [a]\nshutdown_timeout: 5\nstate_dir: /a\nmoves: { port: 1, max_pause: 50 }\n",
    "weight: 3\nclasses: [b]\nmoves: { port: 2 }\nguests: { webOne: { on_isolated: 'pause_then_down:60' } }\n",
  );
  const { stdout } = await run(["config", "show", "--config", main, "--state-dir", "/c", "-o", "json"], {
    environment: { BERTH_LOG_LEVEL: "debug", BERTH_STATE_DIR: "/b" },
  });
  expect(JSON.parse(stdout).items.map(Object.values)).toEqual(
    expect.arrayContaining([
      ["weight", 3, "file", extra],
      ["log_level", "debug", "environment", "BERTH_LOG_LEVEL"],
      ["state_dir", "/c", "flag", null],
      ["classes", ["a"], "file", main],
      ["classes", ["b"], "file", extra],
      ["shutdown_timeout", 5, "file", main],
      ["moves.max_pause", 50, "file", main],
      ["moves.port", 2, "file", extra],
      ["moves.bandwidth", 0, "default", null],
      ["guests.webOne", { on_isolated: "pause_then_down:60" }, "file", extra],
    ]),
  );
});

it("shows exactly the keys of the configuration schema", async () => {
  const { stdout } = await run(["config", "show", "--config", files("").main, "-o", "name"]);
  expect(new Set(stdout.match(/^\w+/gm))).toEqual(new Set(Object.keys(fileSchema.shape)));
});

it.each(["table", "json", "yaml"])("hides secrets (%s)", async (format) => {
  const { main } = files("uris: { esx: 'esx://root:hunter2@esx.test/' }\n");
  const { stdout } = await run(["config", "show", "--config", main, "-o", format]);
  expect(stdout).toContain("esx://root:***@esx.test/");
  expect(stdout).not.toContain("hunter2");
});

it("checks all files and reports the line of each error", async () => {
  expect(await run(["config", "check", "--config", files("weight: 2\n").main])).toMatchObject({ exitCode: 0 });
  const { main, extra } = files("weight: 2\nwieght: 3\n", "\n\nmdns: often\n");
  const { exitCode, stdout, stderr } = await run(["config", "check", "--config", main, "-o", "json"]);
  expect([exitCode, stderr]).toEqual([1, expect.stringContaining(`${main}:2:1: unknown key "wieght"`)]);
  expect(JSON.parse(stdout).items).toMatchObject([
    { file: main, line: 2 },
    { file: extra, line: 3 },
  ]);
});

it("checks environment variables too", async () => {
  const checked = await run(["config", "check", "--config", files("").main], { environment: { BERTH_WEIGHT: "x" } });
  expect(checked).toMatchObject({ exitCode: 1, stderr: expect.stringContaining("BERTH_WEIGHT") });
});

const pdu = (plug: string) => `fencing: { devices: { pdu: { agent: fence_apc, hosts: { h1: { plug: ${plug} } } } } }\n`;

it.each(["1.10", "0x1a", "007", "1e3", "12345678901234567890"])(
  "gives a fence agent the value %s as it is written",
  (plug) => {
    expect(parseConfigFile("a.yaml", `weight: 2\n${pdu(plug)}`)).toMatchObject({
      agent: { weight: 2, fencing: { devices: [{ hosts: { h1: { plug } } }] } },
    });
  },
);

it.each([
  ["listen: [/ip4/192.0.2.300/tcp/7946]", "listen"],
  ["peer_addresses: { h2: [/ip4/192.0.2.1/tcp/99999] }", "peer_addresses of h2"],
  ["http_listen: localhost:70000", "http_listen"],
  [`run_dir: /${"r".repeat(100)}`, "at most 107 bytes"],
  ["network_key: /nonexistent", "cannot be read"],
  ["guests: { a: {}, a: {} }", ":1:18: Map keys must be unique"],
])("refuses %s, with which no agent would start", async (text, words) => {
  expect(await run(["config", "check", "--config", files(text).main])).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining(words),
  });
});

it("warns of fence devices and files that have no effect", async () => {
  const { main, extra } = files(pdu("1"), pdu("2"));
  writeFileSync(extra.replace(".yaml", ".yml"), "");
  expect(await run(["config", "check", "--config", main])).toMatchObject({
    exitCode: 0,
    stderr: expect.stringMatching(/10-extra.yml is not read.*config.yaml are not used/s),
  });
});
