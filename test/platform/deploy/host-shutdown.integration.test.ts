/** Tests deploy/host-shutdown.sh with stubs for systemctl, virsh and berth that log their calls. */
import { spawnSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeEach, describe, expect, test } from "vitest";
import { testDirectory } from "../../support/test-directory.ts";

const script = fileURLToPath(new URL("../../../deploy/host-shutdown.sh", import.meta.url));
let directory: string;

beforeEach(() => {
  directory = testDirectory();
  for (const sub of ["deploy", "packages/cli/bin", "state", "path"])
    mkdirSync(join(directory, sub), { recursive: true });
  copyFileSync(script, join(directory, "deploy/host-shutdown.sh"));
  stub("path/virsh", 'case "$*" in *qemu*list*) printf "web1\\nother\\n" ;; esac');
  writeFileSync(join(directory, "state/owned-guests"), '["web1","web2"] 12345678\n');
});

function stub(path: string, body: string): void {
  writeFileSync(join(directory, path), `#!/bin/sh\necho "\${0##*/} $*" >> "${directory}/asked"\n${body}\n`, {
    mode: 0o755,
  });
}

/** Returns the logged calls. `state` is what systemctl reports, and `berth` is the body of the berth stub. */
function run(verb: string, state: string, berth: string): string[] {
  writeFileSync(join(directory, "asked"), "");
  stub("path/systemctl", `echo ${state}`);
  stub("packages/cli/bin/berth.js", berth);
  const env = {
    PATH: `${join(directory, "path")}:${process.env.PATH}`,
    BERTH_STATE_DIR: join(directory, "state"),
    BERTH_RUN_DIR: directory,
  };
  spawnSync(join(directory, "deploy/host-shutdown.sh"), [verb], { env, stdio: "ignore" });
  return readFileSync(join(directory, "asked"), "utf8").split("\n").filter(Boolean);
}

const marked = () => existsSync(join(directory, "state/drained-by-shutdown"));
const isFinalStop = () => existsSync(join(directory, "final-stop"));
const status = (own: boolean, other: boolean) => `case $1 in status) cat <<'END'
{
  "items": [
    {
      "draining": ${own},
      "hosts": [
        {
          "draining": ${other}
        }
      ]
    }
  ]
}
END
esac`;

describe("host-shutdown.sh, which the agent's unit runs when it stops", () => {
  test("does nothing if only the agent is stopped", () => {
    expect(run("leave", "running", "")).toEqual(["systemctl is-system-running"]);
    expect(isFinalStop()).toBe(false);
  });

  test("drains the host at shutdown, and undrains it once after the next boot", () => {
    expect(run("leave", "stopping", status(false, true)).at(-1)).toBe("berth.js host-shutdown --yes");
    expect([marked(), isFinalStop()]).toEqual([true, true]);
    expect(run("back", "running", "")).toEqual(["berth.js undrain"]);
    expect(run("back", "running", "")).toEqual([]);
  });

  test("does not undrain a host that an operator had drained", () => {
    run("leave", "stopping", status(true, false));
    expect(marked()).toBe(false);
  });

  test("retries the undrain at the next start if it failed", () => {
    run("leave", "stopping", status(false, false));
    run("back", "running", "exit 1");
    expect(marked()).toBe(true);
  });

  test("destroys the remaining guests that the host owns, and no others", () => {
    const calls = run("leave", "stopping", "case $1 in host-shutdown) exit 1 ;; esac").filter((line) =>
      line.includes("destroy"),
    );
    expect(calls).toEqual(["virsh -q -c qemu:///system destroy --graceful -- web1"]);
  });
});
