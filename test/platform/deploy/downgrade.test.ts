/** Downgrading to a release that ignores pushed policy, tested in a temporary root. */
import { spawnSync } from "node:child_process";
import { mkdirSync, readlinkSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeEach, expect, it } from "vitest";
import { pushedPolicyPath } from "../../../packages/agent/src/membership/pushed-policy-path.ts";
import { follow } from "../../../packages/agent/src/policy/rollout/followed-policy.ts";
import { testDirectory } from "../../support/test-directory.ts";

const deploy = fileURLToPath(new URL("../../../deploy", import.meta.url));
const warning = /^warning: release 0\.1\.0\S* ignores the pushed policy.*\n {2}Copy the files in \/pushed /;
let root: string;
const release = (name: string) => join(root, "usr/lib/berth", name);

beforeEach(() => {
  root = testDirectory();
  for (const name of ["package", "0.1.0-00000000", "0.3.0-00000000"]) {
    mkdirSync(release(name), { recursive: true });
    symlinkSync(deploy, join(release(name), "deploy"));
  }
  symlinkSync("0.3.0-00000000", release("current"));
  symlinkSync("0.1.0-00000000", release("previous"));
});

function push(path: string | null, stateDir = "/var/lib/berth"): void {
  mkdirSync(pushedPolicyPath(root + stateDir), { recursive: true });
  follow(root + stateDir, { number: 1, digest: "abc", path });
}

function sh(line: string, input = "") {
  const env = { ...process.env, DESTDIR: root, DPKG_ROOT: root, BERTH_LIBVIRT_VERSION: "9.0.0" };
  return spawnSync("sh", ["-c", `${line} 2>&1`], { cwd: deploy, env, input, encoding: "utf8" });
}

it("set-up.sh back warns before a downgrade, but not when it returns to the newer release", () => {
  push("/pushed/promises.cf");
  expect(sh("./set-up.sh back")).toMatchObject({ status: 0, stdout: expect.stringMatching(warning) });
  expect(readlinkSync(release("current"))).toBe("0.1.0-00000000");
  expect(sh("./set-up.sh back").stdout).not.toContain("warning");
});

it("set-up.sh back lets the operator decline", () => {
  push("/pushed/promises.cf");
  expect(sh("script -qec './set-up.sh back' /dev/null", "n\n")).toMatchObject({
    status: 1,
    stdout: expect.stringContaining("nothing was changed"),
  });
  expect(readlinkSync(release("current"))).toBe("0.3.0-00000000");
});

it("the package warns before dpkg unpacks an older version, even with a custom state directory", () => {
  mkdirSync(join(root, "etc/berth/conf.d"), { recursive: true });
  writeFileSync(join(root, "etc/berth/conf.d/state.yaml"), 'state_dir: "/srv/berth" # moved\n');
  push("/pushed/promises.cf", "/srv/berth");
  expect(sh("sh debian/prerm upgrade 0.1.0+2026.abc")).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(warning),
  });
  expect(sh("sh debian/prerm upgrade 0.2.0+2026.abc")).toMatchObject({ status: 0, stdout: "" });
});

it("warns while the newest pushed policy is too large for the older release", () => {
  const documents = join(pushedPolicyPath(`${root}/var/lib/berth`), "documents");
  mkdirSync(documents, { recursive: true });
  writeFileSync(join(documents, "9.json"), "x".repeat(600_000));
  expect(sh("sh debian/prerm upgrade 0.2.0+2026.e1c77372").stdout).toContain("more than 500 kB compressed");
  expect(sh("sh debian/prerm upgrade 0.3.0+2026.abc").stdout).toBe("");
  writeFileSync(join(documents, "10.json"), "x".repeat(400_000));
  expect(sh("sh debian/prerm upgrade 0.2.0+2026.e1c77372").stdout).toBe("");
});

it("a host that uses its local policy gets no warning", () => {
  expect(sh("sh debian/prerm upgrade 0.1.0")).toMatchObject({ status: 0, stdout: "" });
  push(null);
  expect(sh("sh debian/prerm upgrade 0.1.0")).toMatchObject({ status: 0, stdout: "" });
});

it.each([
  ["0.1.0", true],
  ["0.2.0+20261201000000.500fbbe46", true],
  ["0.2.0+500fbbe463-00000000", true],
  ["0.2.0", true],
  ["0.2.0+20261224000000.e1c77372", false],
  ["0.3.0+20261226000000.0123456789", false],
])("a fleet member that goes to %s is warned of stops and cordons: %s", (version, isWarned) => {
  mkdirSync(join(root, "var/lib/berth"), { recursive: true });
  writeFileSync(join(root, "var/lib/berth/fleet.json"), "{}");
  expect(sh(`sh debian/prerm upgrade ${version}`).stdout.includes("ignores stops and cordons")).toBe(isWarned);
});
