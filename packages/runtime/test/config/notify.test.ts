import { expect, test } from "vitest";
import { parseConfigFile } from "../../src/config/config-file.ts";

test.each([
  ["mail: -oQ/tmp", "notify.mail: a mail address"],
  ['mail: ["a@example.org\\nBcc: b"]', "a mail address"],
  ["webhook: ftp://ann:s3cret@example.org", "notify.webhook: an http or https URL"],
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
