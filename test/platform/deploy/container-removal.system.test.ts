import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { containerXml } from "../../../packages/agent/test/drivers/container-host.ts";
import { startContainerLibvirtd } from "../../support/libvirtd.ts";
import { testDirectory } from "../../support/test-directory.ts";

const removal = fileURLToPath(new URL("../../../deploy/lib/removal.sh", import.meta.url));
/** The definitions that set-up.sh provides to the scripts that it sources. */
const preamble = `set -eu; print_line() { printf '%s\\n' "$*"; }; fail() { print_line "$*" >&2; }; root=`;

it("a forced removal stops only the containers that other hosts will restart", async () => {
  await using libvirtd = await startContainerLibvirtd();
  const directory = testDirectory();
  for (const name of ["ours", "theirs"]) {
    const file = join(directory, `${name}.xml`);
    writeFileSync(file, containerXml(name));
    await libvirtd.virsh("define", file);
    await libvirtd.virsh("start", name);
  }
  const owned = join(directory, "owned-guests");
  writeFileSync(owned, '0 ["ours"]\n');
  await libvirtd.run("sh", "-c", `${preamble}; . ${removal}; owned=${owned}; power_off_guests`);
  expect(await libvirtd.virsh("list", "--name")).toBe("theirs");
});
