import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { readSettingValue } from "../../src/membership/setting-value.ts";
import { run } from "../support/terminal-double.ts";

const [slack, gotify] = ["slack=http://a.test/one,two", "gotify=http://b.test/message?token=T0KEN"];

it.each([[[`${slack},${gotify}`]], [[`${slack} , ${gotify},`]], [[`${slack},`, gotify]], [[slack, gotify]]])(
  "stores the webhooks %j with a space between them, which every release understands",
  (words) => {
    expect(readSettingValue("notify.webhook", words, undefined)).toEqual({
      value: true,
      secret: `${slack} ${gotify}`,
      summary: "slack=http://a.test/***, gotify=http://b.test/***",
    });
  },
);

it("reads mail addresses with commas, spaces or both", () => {
  expect(readSettingValue("notify.mail", ["a@a.test, b", "c;d"], undefined).value).toEqual(["a@a.test", "b", "c", "d"]);
});

it("reads URLs from a file with comments, also one from Windows", () => {
  const file = join(testDirectory(), "urls");
  writeFileSync(file, `\ufeff# chat\r\n${slack} # until May\r\n\r\n; phones\r\n${gotify}\r\n`, "utf16le");
  expect(readSettingValue("notify.webhook", [], file).secret).toBe(`${slack} ${gotify}`);
});

it("reads a URL from standard input", () => {
  const source = new URL("../../src/membership/setting-value.ts", import.meta.url);
  const program = `import { readSettingValue } from "${source}";
    console.log(readSettingValue("notify.heartbeat", ["-"]).secret);`;
  const { stdout } = spawnSync(process.execPath, ["--input-type=module", "--eval", program], {
    input: "http://a.test/ping\n",
  });
  expect(String(stdout)).toBe("http://a.test/ping\n");
});

it.each([
  [["notify.webhook", "/etc/berth/url"], "notify.webhook --value-file PATH"],
  [["notify.heartbeat", "{ file: /etc/berth/url }"], "notify.heartbeat --value-file PATH"],
  [["notify.webhook", "http://a.test/,gotfy=http://b.test/T0KEN"], "entry 2 of notify.webhook has an unknown format"],
  [["notify.webhook", "http://a.test/,htps://b.test/T0KEN"], "entry 2 of notify.webhook is not an http"],
  [["notify.webhook", "http://a.test/, b.test/T0KEN"], "entry 2 of notify.webhook is not an http"],
  [["notify.webhook", 'http://a.test/,"http://b.test/T0KEN"'], "entry 2 of notify.webhook is not an http"],
  [["notify.webhook", ...Array(13).fill("http://a.test/T0KEN")], "at most 12"],
  [["notify.webhook", "--value-file", "/dev/null"], "needs a URL"],
  [["notify.webhook"], "either a value or --value-file"],
  [["notify.heartbeat", "http://a.test/,http://b.test/T0KEN"], "takes one URL"],
  [["notify.mail_from", "a@a.test,b@a.test"], "takes one value, but was given 2"],
])("config set %j is refused with: %s", async (words, message) => {
  const { exitCode, stderr } = await run(["config", "set", "--fleet", ...words, "--state-dir", testDirectory()]);
  expect(exitCode).toBe(64);
  expect(stderr).toContain(message);
  expect(stderr).not.toContain("T0KEN");
});
