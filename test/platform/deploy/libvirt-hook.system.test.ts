import { spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeEach, describe, expect, test } from "vitest";
import { launcherIn } from "../../support/launcher.ts";
import { testDirectory } from "../../support/test-directory.ts";

const script = fileURLToPath(new URL("../../../deploy/libvirt-hook.sh", import.meta.url));
/** Distinctive exit code of the `berth hook` stub, which shows that the script called it. */
const stubExitCode = 7;

let directory = "";
beforeEach(() => {
  directory = testDirectory();
  const bin = join(directory, "packages/cli/bin");
  mkdirSync(bin, { recursive: true });
  writeFileSync(join(bin, "berth.js"), `#!/bin/sh\nexit ${stubExitCode}\n`);
  chmodSync(join(bin, "berth.js"), 0o755);
  writeFileSync(join(directory, "hook"), readFileSync(script, "utf8").replaceAll("@BERTH@", directory));
  writeFileSync(join(directory, "fleet.json"), "{}");
});

function hook(guest: string, operation = "prepare"): number | null {
  const env = { PATH: process.env.PATH ?? "", BERTH_RUN_DIR: directory, BERTH_STATE_DIR: directory };
  return spawnSync("sh", [join(directory, "hook"), guest, operation, "begin", "-"], { env }).status;
}

function ownStarts(pid: number, guest: string, ageSeconds = 0): void {
  const path = join(directory, "own-starts");
  writeFileSync(path, `${pid}\n${guest}\n`);
  const at = Date.now() / 1000 - ageSeconds;
  utimesSync(path, at, at);
}

describe("libvirt's hook script", () => {
  test("calls Berth only before a guest starts", () => {
    expect(hook("web1")).toBe(stubExitCode);
    expect(hook("web1", "stopped")).toBe(0);
  });

  test("allows a start that the agent is making itself, matching the exact guest name", () => {
    ownStarts(process.pid, "web1");
    expect([hook("web1"), hook("web"), hook("web11"), hook(".*")]).toEqual([
      0,
      stubExitCode,
      stubExitCode,
      stubExitCode,
    ]);
  });

  test("ignores the agent's list of its own starts if that agent has exited", () => {
    const { pid } = spawnSync("true");
    ownStarts(pid, "web1");
    expect(hook("web1")).toBe(stubExitCode);
  });

  test("ignores an old list of own starts, because the agent may be frozen or its pid reused", () => {
    ownStarts(process.pid, "web1", 10);
    expect(hook("web1")).toBe(stubExitCode);
  });
});

describe("libvirt's hook script, for a guest that Berth does not list as promised or owned", () => {
  const stubBerth = (script: string) => writeFileSync(launcherIn(directory), `#!/bin/sh\n${script}\n`);

  test("allows the start if Berth hangs, fails or is broken", () => {
    writeFileSync(join(directory, "promised-guests"), '00000000 ["web1"]\n');
    for (const script of ["exec sleep 20", "exit 127", "kill -9 $$", "echo SyntaxError >&2; exit 1", "exit 64"]) {
      stubBerth(script);
      expect([script, hook("stray")]).toEqual([script, 0]);
    }
  });

  test("honors an explicit refusal by Berth, and waits longer for a listed guest", () => {
    stubBerth("cat > /dev/null; echo 'berth: stray has the disk of web1' >&2; exit 1");
    expect(hook("stray")).toBe(1);
    writeFileSync(join(directory, "promised-guests"), '00000000 ["web1"]\n');
    stubBerth("sleep 1.2; exit 1");
    expect(hook("web1")).toBe(1);
  });
});

/**
 * Imitates Debian's AppArmor profile for libvirtd, which lets a hook execute only programs in /usr/bin and /usr/sbin.
 * `noexec` mounts have the same effect without AppArmor. The library directories stay executable, which shared
 * libraries require.
 */
const asConfined = `set -e
for allowed in /usr/bin /usr/sbin /usr/lib /usr/lib64; do [ ! -d $allowed ] || mount --rbind $allowed $allowed; done
mount -o remount,bind,noexec /
mount --bind "$1" "$1"
mount -o remount,bind,noexec "$1"
shift
exec /bin/sh "$@"`;

describe("libvirt's hook script, when only system programs may be executed", () => {
  const confined = (...args: readonly string[]) => {
    const env = { PATH: "/usr/sbin:/usr/bin:/sbin:/bin", BERTH_RUN_DIR: directory, BERTH_STATE_DIR: directory };
    const unshareArgs = ["--mount", "sh", "-c", asConfined, "sh", directory, ...args];
    return spawnSync("unshare", unshareArgs, { env, encoding: "utf8" });
  };

  test("still consults Berth, for listed and unlisted guests", () => {
    writeFileSync(launcherIn(directory), "#!/bin/sh\necho 'berth: it runs on h2' >&2\nexit 1\n");
    // Executing Berth directly is denied.
    expect(confined("-c", launcherIn(directory)).status).toBe(126);
    for (const list of ["[]", '["web1"]']) {
      writeFileSync(join(directory, "promised-guests"), `00000000 ${list}`);
      const result = confined(join(directory, "hook"), "web1", "prepare", "begin", "-");
      expect([list, result]).toEqual([list, expect.objectContaining({ status: 1, stderr: "berth: it runs on h2\n" })]);
    }
    ownStarts(process.pid, "web1");
    expect(confined(join(directory, "hook"), "web1", "prepare", "begin", "-")).toMatchObject({ status: 0, stderr: "" });
  });
});
