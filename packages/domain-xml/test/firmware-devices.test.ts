import { expect, test } from "vitest";
import { firmwareLocations, parseXml, unsavedFirmware, withFirmwareAt, type XmlElement } from "../src/index.ts";

function domain(os: string, backend: string): XmlElement {
  const parse = parseXml(
    `<domain><name>db</name><uuid>u</uuid>${os}<devices><tpm model='tpm-crb'>${backend}</tpm></devices></domain>`,
  );
  if (!parse.ok) throw new Error(parse.problem.message);
  return parse.root;
}

const efi = "<os firmware='efi'/>";

test.each([
  [efi, "<backend type='emulator'/>", []],
  [efi, "<backend type='emulator'><encryption secret='5ec'/></backend>", [/secret 5ec/]],
  ["<os/>", "<backend type='passthrough'><device path='/dev/tpm0'/></backend>", [/passthrough TPM/]],
  ["<os><nvram type='network'><source protocol='rbd' name='a/b'/></nvram></os>", "", [/not in a file/]],
])("names the firmware state that a backup of %s %s lacks", (os, backend, expected) => {
  expect(unsavedFirmware(domain(os, backend))).toEqual(expected.map((pattern) => expect.stringMatching(pattern)));
});

test("moves the UEFI variables and a stated TPM source, and leaves a TPM state that follows the UUID", () => {
  const moved = (backend: string) =>
    firmwareLocations(withFirmwareAt(withFirmwareAt(domain(efi, backend), "nvram", "/vars"), "tpm", "/state"));
  const paths = (backend: string) => moved(backend).map(({ path }) => path);
  expect(paths("<backend type='emulator'><source type='dir' path='/nas/tpm'/></backend>")).toEqual(["/vars", "/state"]);
  expect(paths("<backend type='emulator'/>")).toEqual(["/vars", "/var/lib/libvirt/swtpm/u/tpm2"]);
});
