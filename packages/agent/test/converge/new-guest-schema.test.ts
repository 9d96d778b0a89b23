import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { z } from "zod";
import { newGuestPolicy } from "../../src/converge/new-guest-policy.ts";
import { newGuestSchema } from "../../src/converge/new-guest-schema.ts";

const key = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${"C".repeat(43)}`;
const guest = {
  name: "web1",
  hostClass: "any",
  image: "/base.qcow2",
  cpus: 1,
  memoryMib: 64,
  diskMib: 1,
  user: "ada",
  keys: [key],
};
const problems = (changes: object) =>
  newGuestSchema
    .safeParse({ ...guest, ...changes })
    .error?.issues.map(({ path, message }) => `${String(path[0])} ${message}`)
    .join();

function ofUserData(data: string | Buffer): string | undefined {
  try {
    newGuestPolicy({ ...guest, userData: Buffer.from(data).toString("base64") });
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

test("the schema is strict, also as JSON Schema", () => {
  expect(problems({})).toBeUndefined();
  expect(problems({ memory: 1 })).toContain("Unrecognized");
  expect(z.toJSONSchema(newGuestSchema)).toMatchObject({
    additionalProperties: false,
    properties: { cpus: { maximum: 240 } },
  });
});

test.each([
  ["name", "../web1"],
  ["hostClass", "a b("],
  ["image", "base.qcow2"],
  ["image", "/$(sys.host)"],
  ["image", undefined],
  ["memoryMib", 63],
  ["network", "a\nb"],
  ["devices", ["disk"]],
  ["tags", ["cloud_key=none"]],
  ["keys", []],
  ["keys", [key.replace("ed25519", "rsa")]],
  ["password", "plain"],
  ["ip", { addresses: ["192.0.2.5"], gateways: [], dns: [] }],
])("%s cannot be %j", (field, value) => {
  expect(problems({ [field]: value })).toMatch(new RegExp(`^${field} `));
});

const multipart = (part: string) =>
  `Content-Type: multipart/mixed;\n boundary="=+="\nMIME-Version: 1.0\n\n--=+=\n\n#!/bin/sh\n--=+=\n${part}\n--=+=--\n`;

test.each<[string, (setting: string) => string | Buffer]>([
  ["plain YAML", (setting) => `\n#Cloud-Config\n{ ${setting}: [] }`],
  ["gzip", (setting) => gzipSync(`#cloud-config\n${setting}: []`)],
  ["a template", (setting) => `## template: jinja\n#cloud-config\n{% if a %}\n${setting}: []\n{% endif %}`],
  ["an archive", (setting) => `#cloud-config-archive\n- content: "${setting}: []"`],
  ["a patch", (setting) => `#cloud-config-jsonp\n[{"op": "add", "path": "/${setting}", "value": []}]`],
  ["MIME", (setting) => multipart(`Content-Type: text/cloud-config\n\n${setting}: []`)],
  [
    "MIME in base64",
    (setting) => multipart(`Content-Transfer-Encoding: base64\n\n${btoa(`#cloud-config\n${setting}: []`)}`),
  ],
])("user data as %s is refused only if it replaces the login", (_format, write) => {
  expect(ofUserData(write("packages"))).toBeUndefined();
  expect(ofUserData(write("users"))).toContain("lists users");
});

test.each(["\ufeff#cloud-config\n", "#cloud-init\n", "Content-Type: text/cloud-config\n\na: 1", "## template: mako\n"])(
  "user data that cloud-init ignores is refused: %j",
  (text) => expect(ofUserData(text)).toContain("none of cloud-init's formats"),
);
