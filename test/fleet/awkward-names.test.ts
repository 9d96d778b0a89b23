/** Guest names that look like options, keywords or shell syntax must be treated as plain names. */
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { canBePromised, importedPolicy } from "@berth/agent/converge/imported-policy";
import { guestWord, operands } from "@berth/model";
import { expect, it } from "vitest";
import { parseGuest } from "../../packages/cli/src/core/resource-name.ts";
import { startFakeFleet } from "../../packages/cli/test/support/fake-agent.ts";
import { run } from "../../packages/cli/test/support/terminal-double.ts";
import { writeGuestNames } from "../../packages/dead-man/src/guest-names-file.ts";
import { launcherIn } from "../support/launcher.ts";

const names = [
  ...["bundle", "body", "promise", "control", "imported", "default", "if", "now", "bundle_2"],
  ...["1", "_1", "9lives", "a-b", "a.b", "a_b", "a_b_2", "é", "ü"],
  ...["-h", "--version", "two words", "it's", "$(date)", "@(list)", "a;b", "*"],
];

const splitByShell = (words: string) =>
  spawnSync("sh", ["-c", `printf '%s\\n' ${words}`])
    .stdout.toString()
    .split("\n")
    .slice(0, -1);

it("quotes names in suggested commands so that a shell passes them on unchanged", () => {
  const guests = splitByShell(names.map(guestWord).join(" "));
  expect(guests.map(parseGuest)).toEqual(names);
  expect(guests.filter((word) => word.startsWith("-"))).toEqual([]);
  expect(splitByShell(operands(...names))).toEqual(["--", ...names]);
  expect(operands("web1")).toBe("web1");
});

it("imports guests and networks of any name as valid policy", async () => {
  const file = join((await startFakeFleet()).directory, "imported.cf");
  expect(names.filter((name) => !canBePromised(name))).toEqual(["$(date)"]);
  const existing = names.filter(canBePromised).flatMap((name) => [
    { name, type: "kvm_net", state: "create" as const, xml: `<network><name>${name}</name></network>` },
    {
      name,
      type: "kvm",
      state: "down" as const,
      xml: `<domain type='kvm'><name>${name}</name><memory>65536</memory><os><type>hvm</type></os></domain>`,
    },
  ]);
  writeFileSync(file, importedPolicy({ existing, environmentHost: "any" }));
  const { stdout, stderr } = await run(["promises", file, "-o", "json"]);
  expect(stderr).not.toContain("error");
  const items: { name: string; type: string; resources: { spec: { xml: string } } }[] = JSON.parse(stdout).items;
  expect(items.map(({ name, type, resources }) => [name, type, resources.spec.xml]).sort()).toEqual(
    existing.map(({ name, type, xml }) => [name, type, xml]).sort(),
  );
});

it.each(["-h", "--version"])("the libvirt hook treats a guest named %s like any other guest", async (guest) => {
  const { directory: folder } = await startFakeFleet();
  mkdirSync(join(folder, "packages/cli/bin"), { recursive: true });
  writeFileSync(launcherIn(folder), `printf '%s\\n' "$@"`);
  writeFileSync(join(folder, "fleet.json"), "{}");
  writeGuestNames(join(folder, "promised-guests"), [guest]);
  const script = readFileSync(new URL("../../deploy/libvirt-hook.sh", import.meta.url), "utf8");
  writeFileSync(join(folder, "hook"), script.replaceAll("@BERTH@", folder));
  const env = { PATH: process.env.PATH ?? "", BERTH_STATE_DIR: folder, BERTH_RUN_DIR: join(folder, "no-agent") };
  const { stdout } = spawnSync("sh", [join(folder, "hook"), guest, "prepare", "begin", "-"], { env });
  const result = await run(stdout.toString().trimEnd().split("\n"), { environment: env });
  expect(result).toMatchObject({ exitCode: 1, stdout: "", stderr: expect.stringContaining(guest) });
});
