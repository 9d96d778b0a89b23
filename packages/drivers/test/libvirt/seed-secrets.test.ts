import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { concealSecrets, hasPlainSecret, revealSecrets } from "../../src/libvirt/seed-secrets.ts";

const login = (text: string) => `<seed:user-data xmlns:seed="urn:berth:seed:1">${text}</seed:user-data>`;
const setup = (text: string) =>
  `<setup:cloud-init xmlns:setup="urn:berth:setup:1" hotplug="online">${text}</setup:cloud-init>`;
const hash = '{"hashed_passwd":"$6$a$&amp;b$1"}';

it("replaces each secret by a reference, and gives the same XML back", async () => {
  const [directory, xml] = [testDirectory(), `<metadata>${login(hash)}${setup("c2VjcmV0")}</metadata>`];
  const concealed = await concealSecrets(xml, directory);
  expect(concealed).not.toMatch(/hashed|c2VjcmV0/);
  expect([hasPlainSecret(xml), hasPlainSecret(concealed)]).toEqual([true, false]);
  expect(revealSecrets(concealed, directory)).toBe(xml);
  expect(readdirSync(directory).map((name) => statSync(join(directory, name)).mode & 0o777)).toEqual([0o600, 0o600]);
});

it("gives a secret the same reference on every host, however its quotes are written", async () => {
  const escaped = login(hash.replaceAll('"', "&quot;"));
  expect(await concealSecrets(escaped, testDirectory())).toBe(await concealSecrets(login(hash), testDirectory()));
});

it("keeps a reference whose file is missing", async () => {
  const concealed = await concealSecrets(login(hash), testDirectory());
  expect(revealSecrets(concealed, testDirectory())).toBe(concealed);
});

it.each([
  login('{"ssh_authorized_keys":["ssh-ed25519 A"]}'),
  setup(""),
  '<setup:cloud-init xmlns:setup="urn:berth:setup:1"/>text<a/>',
])("leaves %s alone", async (xml) => {
  expect(await concealSecrets(xml, testDirectory())).toBe(xml);
});
