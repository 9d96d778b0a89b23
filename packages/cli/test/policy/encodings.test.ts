import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { run } from "../support/terminal-double.ts";

const ansi = (text: string) => Buffer.from(text, "latin1");
const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, "utf16le");
const policyOf = (promiser: string, more = "") =>
  `bundle agent main {\n${more}guest_environments: "${promiser}" environment_host => "any";\n}\n`;

function save(name: string, content: Buffer | string): string {
  const path = join(testDirectory(), name);
  writeFileSync(path, content);
  return path;
}

async function outputOf(...words: string[]) {
  const { exitCode, stdout, stderr } = await run(words);
  return { exitCode, text: stdout + stderr };
}

it.each([
  ["UTF-8 with a byte order mark", (text: string) => `\ufeff${text}`],
  ["UTF-16", utf16],
  ["big-endian UTF-16", (text: string) => utf16(text).swap16()],
])("opens a policy whose data file is in %s", async (_name, encode) => {
  const data = save("guests.json", encode('["läden"]\r\n'));
  const file = save("promises.cf", policyOf("$(names)", `vars: "names" data => readjson("${data}");\n`));
  expect(await outputOf("promises", file)).toEqual({ exitCode: 0, text: expect.stringMatching(/^läden /m) });
});

it.each([
  ["UTF-16", utf16, /no findings/],
  ["ISO-8859-1", ansi, /no findings/],
  ["ISO-8859-1", (text: string) => text, /no findings/],
  ["UTF-8", ansi, /line 2 is not valid UTF-8/],
  ["CP437", ansi, /its declared encoding CP437 is not supported/],
])("reads a definition in its declared encoding %s, or says why it cannot", async (encoding, encode, result) => {
  const devices = "<memory unit='MiB'>512</memory><os><type>hvm</type></os>";
  const xml = `<?xml version="1.0" encoding="${encoding}"?>\n<domain type='kvm'><name>läden</name>${devices}</domain>`;
  const body = `body environment_resources spec { env_spec => "${save("guest.xml", encode(xml))}"; }\n`;
  const policy = policyOf("läden").replace('"any"', '"any", environment_type => "kvm", environment_resources => spec');
  expect((await outputOf("check", save("promises.cf", policy + body))).text).toMatch(result);
});

it("refuses a policy that mixes UTF-8 and Windows-1252, instead of renaming its guest", async () => {
  const file = save("promises.cf", Buffer.concat([Buffer.from(policyOf("läden")), ansi("# größer\n")]));
  const { exitCode, text } = await outputOf("promises", file);
  expect(exitCode).not.toBe(0);
  expect(text).toContain("line 4 is not valid UTF-8; save it as UTF-8");
});
