/**
 * CFEngine's own policy framework as Debian ships it, with guests added through its def.json, on a real libvirtd.
 * @module-tag cfengine
 */
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type PrivateLibvirtd, startLibvirtd } from "../../../../test/support/libvirtd.ts";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";
import { tinyGuestXml } from "../../../../test/support/tiny-guest.ts";
import { expectQuiet } from "../drivers/state-matrix.ts";
import { passInside } from "./inside-pass.ts";

const masterfiles = "/usr/share/cfengine3/masterfiles";

const guests = `bundle agent guests
{
vars:
  "names" slist => { "framed1", "framed2" };
guest_environments:
  berth::
    "$(names)"
      environment_type => "kvm",
      environment_host => "any",
      environment_resources => tiny("$(names)"),
      action => if_elapsed("0");
}
body environment_resources tiny(name) { env_spec => "${join("$(this.promise_dirname)", "$(name).xml")}"; }
`;

const augments = {
  inputs: ["guests.cf"],
  vars: { control_common_bundlesequence_end: ["guests"] },
};

const directory = suiteDirectory();
let libvirtd: PrivateLibvirtd;
beforeAll(async () => {
  cpSync(masterfiles, join(directory, "inputs"), { recursive: true });
  writeFileSync(join(directory, "inputs", "guests.cf"), guests);
  writeFileSync(join(directory, "inputs", "def.json"), JSON.stringify(augments));
  for (const name of ["framed1", "framed2"])
    writeFileSync(join(directory, "inputs", `${name}.xml`), tinyGuestXml({ name }));
  libvirtd = await startLibvirtd();
});
afterAll(() => libvirtd?.stop());

test("creates and starts guests from CFEngine's masterfiles with its standard bodies, and a second run does nothing", async () => {
  const config = { ...defaultConfig, stateDir: join(directory, "state") };
  const files = [join(directory, "inputs", "promises.cf")];
  const report = await passInside(libvirtd, config, { files, ignoreLocks: true });
  expect(report.diagnostics.filter(({ severity }) => severity === "error")).toEqual([]);
  expect(report.promises.map(({ name, outcome }) => [name, outcome])).toEqual([
    ["framed1", "repaired"],
    ["framed2", "repaired"],
  ]);
  for (const name of ["framed1", "framed2"]) expect(await libvirtd.virsh("domstate", name)).toBe("running");
  expectQuiet(await passInside(libvirtd, config, { files, ignoreLocks: true }));
});
