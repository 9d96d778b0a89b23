import { Command } from "commander";
import { expect, test } from "vitest";
import { programWords } from "../../src/maintenance/program-words.ts";
import { servedStoreWarnings } from "../../src/maintenance/served-stores.ts";

test.each([
  ["apt-get -y upgrade", "apt-get -y upgrade", []],
  ["-y --timeout 1h update", "update", []],
  ["update -y", "update", ["-y"]],
  ["apt-get -yo json upgrade --timeout=1h", "apt-get upgrade", ["-yo", "--timeout"]],
  ["-ojson nice -5 update", "nice -5 update", []],
  ["-y -- apt-get -o a -- -y", "apt-get -o a -- -y", []],
])("maintain %s runs %s", (typed, words, withheld) => {
  const command = new Command().option("-y").option("-o <format>").option("--timeout <period>");
  expect(programWords(typed.split(" "), command)).toEqual({ words: words.split(" "), withheld });
});

test.each([
  ["share 192.0.2.9:/vm", /only known server/],
  ["share //192.0.2.9/vm", /only known server/],
  ["share [2001:db8:0::9]:/vm", /only known server/],
  ["nbd server 2001:db8::9:10809", /only known server/],
  ["Ceph pool vms of client.libvirt at 192.0.2.9:3300,192.0.2.9:6789", /only known server/],
  ["Ceph pool vms of client.libvirt at 192.0.2.8,192.0.2.9", /one of 2 servers/],
  ["share 192.0.2.90:/vm", /^$/],
  ["nbd server 127.0.0.1:10809", /^$/],
  ["volume group vms", /^$/],
])("the warning about the %s matches %s", async (store, warning) => {
  expect(String(await servedStoreWarnings("nas", [store], ["127.0.0.1", "192.0.2.9", "2001:db8::9"]))).toMatch(warning);
});
