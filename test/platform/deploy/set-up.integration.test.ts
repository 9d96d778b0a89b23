/** Tests deploy/set-up.sh in a temporary root (DESTDIR), so that nothing on this machine is changed or started. */

import { execFile, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { beforeEach, describe, expect, it } from "vitest";
import { newJob } from "../../../packages/agent/src/jobs/engine/job-schema.ts";
import { testDirectory } from "../../support/test-directory.ts";

const checkout = fileURLToPath(new URL("../../..", import.meta.url)).replace(/\/$/, "");
const releases = "/usr/lib/berth";
const launcher = `${releases}/current/packages/cli/bin/berth.js`;
const hookInDirectory = "/etc/libvirt/hooks/qemu.d/50-berth";
const hookAlone = "/etc/libvirt/hooks/qemu";

let root: string;

beforeEach(() => {
  root = testDirectory();
});

describe("deploy/set-up.sh", () => {
  it("installs the units, hook, directories, command and configuration, and prints the next steps", () => {
    const { status, output } = setUp();
    expect({ status, output }).toMatchObject({ status: 0 });
    expect(filesBelow(root).filter((path) => !path.startsWith(releases))).toEqual([
      "/etc/berth/config.yaml",
      "/etc/libvirt/hooks/libxl.d/50-berth",
      "/etc/libvirt/hooks/lxc.d/50-berth",
      hookInDirectory,
      "/etc/needrestart/conf.d/berth.conf",
      "/etc/systemd/system/berth-agent.path",
      "/etc/systemd/system/berth-agent.service",
      "/etc/systemd/system/berth-awake.service",
      "/etc/systemd/system/berth-dead-man.service",
      "/etc/systemd/system/berth-maintain.service",
      "/etc/systemd/system/berth-maintain.timer",
      "/etc/systemd/system/berth-watchdog.service",
      "/etc/udev/rules.d/59-berth.rules",
      "/etc/ufw/applications.d/berth",
      "/usr/lib/firewalld/services/berth-direct.xml",
      "/usr/lib/firewalld/services/berth-drbd.xml",
      "/usr/lib/firewalld/services/berth-status.xml",
      "/usr/lib/firewalld/services/berth.xml",
      "/usr/local/bin/berth",
      "/usr/local/share/man/man1/berth.1",
    ]);
    expect(output).toContain("berth fleet init");
    expect(statSync(join(root, "/var/lib/berth")).mode & 0o777).toBe(0o700);
    expect(read("/etc/systemd/system/berth-agent.service")).toContain(`ExecStart=${launcher} agent`);
    expect(filesBelow(join(root, "etc")).filter((path) => read(`/etc${path}`).includes("@BERTH@"))).toEqual([]);
  });

  it("changes nothing when it runs again, and keeps a configuration that an operator edited", () => {
    setUp();
    writeFileSync(join(root, "/etc/berth/config.yaml"), "classes: [rack_b]\n");
    const { status, output } = setUp();
    expect(status).toBe(0);
    expect(output).not.toMatch(/^(wrote|created)/m);
    expect(read("/etc/berth/config.yaml")).toBe("classes: [rack_b]\n");
  });

  it("keeps another tool's hook if libvirt supports hook directories", () => {
    write(hookAlone, "#!/bin/sh\nexit 0\n");
    expect(setUp().status).toBe(0);
    expect(read(hookAlone)).toBe("#!/bin/sh\nexit 0\n");
    expect(existsSync(join(root, hookInDirectory))).toBe(true);
  });

  it("installs a single hook file for an older libvirt, and never overwrites another tool's", () => {
    expect(setUp({ BERTH_LIBVIRT_VERSION: "6.4.0" }).status).toBe(0);
    expect(read(hookAlone)).toContain(`berth="${launcher}"`);
    write(hookAlone, "#!/bin/sh\nexit 0\n");
    const { status, output } = setUp({ BERTH_LIBVIRT_VERSION: "6.4.0" });
    expect({ status, output }).toMatchObject({
      status: 1,
      output: expect.stringContaining("was not installed by Berth"),
    });
    expect(read(hookAlone)).toBe("#!/bin/sh\nexit 0\n");
  });

  it("installs each release in its own directory, and keeps the previous one for rollback", () => {
    setUp();
    const first = readlinkSync(join(root, releases, "current"));
    expect(first).toMatch(/^\d+\.\d+\.\d+.*-[0-9a-f]{8}$/);
    const command = join(root, launcher);
    expect(spawnSync(command, ["--version"], { encoding: "utf8", env: {} }).stdout).toContain(first.slice(0, -9));
    expect(setUp({}, "back")).toMatchObject({ status: 1, output: expect.stringContaining("no earlier release") });
    const second = "9.9.9-00000000";
    cpSync(join(root, releases, first), join(root, releases, second), { recursive: true });
    symlinkSync(second, join(root, releases, "previous"));
    expect(setUp({}, "back").status).toBe(0);
    expect(readlinkSync(join(root, releases, "current"))).toBe(second);
    expect(setUp().status).toBe(0);
    expect(readlinkSync(join(root, releases, "current"))).toBe(first);
    expect(readlinkSync(join(root, releases, "previous"))).toBe(second);
  });

  it("refuses both ways back to release 0.4.0", () => {
    setUp();
    const [first, older] = [readlinkSync(join(root, releases, "current")), "0.4.0+a6eb01e578-00000000"];
    cpSync(join(root, releases, first), join(root, releases, older), { recursive: true });
    symlinkSync(older, join(root, releases, "previous"));
    expect(setUp({}, "back")).toMatchObject({ status: 1, output: expect.stringContaining("0.4.0 cannot follow") });
    expect(readlinkSync(join(root, releases, "current"))).toBe(first);

    const guard = "/etc/berth/conf.d/00-refused-release.yaml";
    setUp({}, "before-version", "0.5.0+2026.abc");
    expect(filesBelow(root)).not.toContain(guard);
    setUp({}, "before-version", "0.4.0+2026.abc");
    expect(read(guard)).toContain("refuse_outdated_release: true");
    expect(setUp().status).toBe(0);
    expect(filesBelow(root)).not.toContain(guard);
  });

  it.each([
    ["/var/lib/berth", ""],
    ["/srv/berth", "state_dir: '/srv/berth'\n"],
  ])("refuses both ways back to release 0.5.0 while a job in %s is unfinished", (state, config) => {
    setUp();
    write("/etc/berth/conf.d/state.yaml", config);
    const [first, older] = [readlinkSync(join(root, releases, "current")), "0.5.0+3eb495c574-00000000"];
    cpSync(join(root, releases, first), join(root, releases, older), { recursive: true });
    symlinkSync(older, join(root, releases, "previous"));
    const id = randomUUID();
    const parts = { command: "restore db", operator: "root", origin: "h1", afterPolicy: 1 };
    const job = newJob({ ...parts, id, guests: ["db"], steps: [{ kind: "stop", onlyIfOff: true }] });
    const store = (phase: string) =>
      write(`${state}/jobs/${id}.json`, JSON.stringify({ job: { ...job, phase }, promised: { round: 0, host: "h1" } }));

    for (const phase of ["forward", "backward"]) {
      store(phase);
      expect(setUp({}, "back")).toMatchObject({ status: 1, output: expect.stringContaining("unfinished job") });
      expect(readlinkSync(join(root, releases, "current"))).toBe(first);
    }
    setUp({}, "before-version", "0.5.0+2026.abc");
    expect(filesBelow(root)).toContain("/etc/berth/conf.d/00-refused-release.yaml");

    // That release removes its own directory when the guard makes it fail.
    rmSync(join(root, releases, older), { recursive: true });

    store("done");
    expect(setUp().status).toBe(0);
    expect(setUp({}, "back").status).toBe(0);
    expect(readlinkSync(join(root, releases, "current"))).toBe(older);
  });

  it.each([
    ["0.4.0", () => symlinkSync("0.4.0+a6eb01e578-00000000", join(root, releases, "current"))],
    ["0.1.0", () => writeFileSync(join(root, "usr/local/bin/berth"), "#!/bin/sh\necho 0.1.0\n", { mode: 0o755 })],
  ])("changes nothing on a host with release %s", (version, install) => {
    for (const directory of [releases, "/usr/local/bin"]) mkdirSync(join(root, directory), { recursive: true });
    install();
    const before = readdirSync(root, { recursive: true });
    expect(setUp()).toMatchObject({ status: 3, output: expect.stringContaining(`this host has release ${version},`) });
    expect(readdirSync(root, { recursive: true })).toEqual(before);
  });

  it("uninstalls its own files and keeps configuration, policy and state", () => {
    setUp();
    write("/var/lib/berth/host.key", "key");
    write("/etc/libvirt/hooks/qemu.d/10-other", "#!/bin/sh\nexit 0\n");
    expect(setUp({}, "uninstall").status).toBe(0);
    expect(filesBelow(root)).toEqual([
      "/etc/berth/config.yaml",
      "/etc/libvirt/hooks/qemu.d/10-other",
      "/var/lib/berth/host.key",
    ]);
  });

  it("refuses to uninstall from a host that owns guests, unless forced", () => {
    setUp();
    write("/var/lib/berth/owned-guests", '["web1"]\n');
    const { status, output } = setUp({}, "uninstall");
    expect({ status, output }).toMatchObject({ status: 1, output: expect.stringContaining("berth drain") });
    expect(existsSync(join(root, "/etc/systemd/system/berth-dead-man.service"))).toBe(true);
    expect(setUp({}, "uninstall", "--force").status).toBe(0);
  });
});

describe("the systemd units", () => {
  const unit = (name: string) => readFileSync(`${checkout}/deploy/systemd/${name}.service`, "utf8");

  it("pass systemd-analyze verify", { tags: "systemd" }, async () => {
    setUp();
    const directory = join(root, "/etc/systemd/system");
    const paths = readdirSync(directory)
      .filter((name) => name.startsWith("berth-"))
      .map((name) => join(directory, name));
    // systemd checks that the executable exists, so point the units into the temporary root.
    for (const path of paths)
      writeFileSync(path, readFileSync(path, "utf8").replaceAll(releases, join(root, releases)));
    const { stderr } = await promisify(execFile)("systemd-analyze", ["verify", ...paths]);
    expect(stderr).toBe("");
  });

  it("stop the agent before libvirt-guests at shutdown, and the dead-man after it", () => {
    expect(unit("berth-agent")).toMatch(/^After=libvirt-guests\.service$/m);
    expect(unit("berth-dead-man")).toMatch(/^Before=.*libvirt-guests\.service/m);
  });

  it("start libvirt only after the dead-man has polled, and kill an unresponsive dead-man even if it is stopped", () => {
    const text = unit("berth-dead-man");
    expect(text).toMatch(/^Before=libvirtd\.service virtqemud\.service/m);
    expect(text).toMatch(/^Type=notify$/m);
    expect(text).toMatch(/^WatchdogSec=/m);
    // The default SIGABRT would stay pending forever in a stopped process.
    for (const name of ["berth-agent", "berth-dead-man"]) expect(unit(name)).toMatch(/^WatchdogSignal=SIGKILL$/m);
  });

  it("keep the feeder running while the other units stop, and stop it last at shutdown", () => {
    expect(unit("berth-dead-man")).toMatch(/^Wants=berth-watchdog\.service$/m);
    expect(unit("berth-watchdog")).not.toMatch(/^(PartOf|BindsTo|Requires|Requisite|StopPropagatedFrom)=/m);
    expect(unit("berth-watchdog")).toMatch(/^Before=berth-dead-man\.service .*libvirt-guests\.service/m);
    expect(unit("berth-watchdog")).toMatch(/^RefuseManualStop=yes$/m);
  });

  it("never stop the dead-man when the agent stops", () => {
    expect(unit("berth-dead-man")).not.toMatch(/^(PartOf|BindsTo|Requires|Requisite|StopPropagatedFrom)=/m);
    expect(unit("berth-agent")).not.toMatch(/^(Conflicts|PropagatesStopTo|RefuseManualStart)=/m);
    for (const name of ["berth-agent", "berth-dead-man"]) {
      expect(unit(name)).toMatch(/^RuntimeDirectoryPreserve=yes$/m);
    }
  });

  it("start the agent when a fleet is created or joined, and allow stopping it afterward", () => {
    const path = readFileSync(`${checkout}/deploy/systemd/berth-agent.path`, "utf8");
    expect(path).toMatch(/^PathChanged=\/var\/lib\/berth\/fleet\.json$/m);
    // PathExists would restart a stopped agent immediately.
    expect(path).not.toMatch(/^PathExists=/m);
  });

  it("rank the agent above other services for CPU, I/O and memory, and the dead-man above the agent", () => {
    const setting = (name: string, key: string) => Number(new RegExp(`^${key}=(.*)$`, "m").exec(unit(name))?.[1]);
    for (const [key, usual, sign] of [
      ["CPUWeight", 100, 1],
      ["IOWeight", 100, 1],
      ["OOMScoreAdjust", 0, -1],
    ] as const) {
      expect(sign * setting("berth-agent", key)).toBeGreaterThan(sign * usual);
      expect(sign * setting("berth-dead-man", key)).toBeGreaterThan(sign * setting("berth-agent", key));
    }
  });

  it("allow the writable executable memory that Node's JIT compiler needs", () => {
    for (const name of ["berth-agent", "berth-dead-man"]) expect(unit(name)).not.toMatch(/^MemoryDenyWriteExecute=/m);
  });
});

describe("libvirt's hook", () => {
  it("calls Berth only before a guest starts, and only on a fleet member", () => {
    const state = join(root, "state");
    const installDirectory = join(root, "berth");
    write("/berth/packages/cli/bin/berth.js", '#!/bin/sh\necho "asked: $*"; cat\nexit 1\n', 0o755);
    const text = readFileSync(`${checkout}/deploy/libvirt-hook.sh`, "utf8").replaceAll("@BERTH@", installDirectory);
    write("/hook", text, 0o755);
    const hook = (operation: string) =>
      spawnSync(join(root, "hook"), ["web1", operation, "begin", "-"], {
        env: { ...process.env, BERTH_STATE_DIR: state, BERTH_RUN_DIR: join(root, "run") },
        input: "<domain/>",
        encoding: "utf8",
      });
    expect(hook("prepare").status).toBe(0);
    write("/state/fleet.json", "{}");
    write("/state/owned-guests", '["web1"]');
    for (const operation of ["start", "started", "stopped", "release", "reconnect"]) {
      expect(hook(operation)).toMatchObject({ status: 0, stdout: "" });
    }
    expect(hook("prepare")).toMatchObject({ status: 1, stdout: "asked: hook qemu -- web1 prepare begin -\n<domain/>" });
    // The hook skips the call for a guest that a live agent lists as its own start, but ignores a dead agent's list.
    write("/run/own-starts", `${process.pid}\nweb1\n`);
    expect(hook("prepare")).toMatchObject({ status: 0, stdout: "" });
    write("/run/own-starts", `${process.pid}\nweb10\n`);
    expect(hook("prepare").status).toBe(1);
    write("/run/own-starts", "4194305\nweb1\n");
    expect(hook("prepare").status).toBe(1);
    rmSync(installDirectory, { recursive: true });
    expect(hook("prepare").status).toBe(0);
  });
});

function setUp(environment: Readonly<Record<string, string>> = {}, ...args: readonly string[]) {
  const { status, stdout, stderr } = spawnSync(`${checkout}/deploy/set-up.sh`, args, {
    env: { ...process.env, BERTH_LIBVIRT_VERSION: "9.0.0", ...environment, DESTDIR: root },
    encoding: "utf8",
  });
  return { status, output: stdout + stderr };
}

function read(path: string): string {
  return readFileSync(join(root, path), "utf8");
}

function write(path: string, text: string, mode = 0o644): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text, { mode });
}

function filesBelow(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name).slice(directory.length))
    .sort();
}
