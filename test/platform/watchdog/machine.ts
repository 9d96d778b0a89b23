/** A small emulated machine with a real kernel, which runs `deploy/watchdog.sh` on QEMU's devices. */
import { execFileSync, spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, vi } from "vitest";
import { testDirectory } from "../../support/test-directory.ts";
import { watchdogImage } from "./image.ts";

/** Every machine has the hardware of Intel's timer, IPMI and an i6300ESB. A test chooses by loading drivers. */
const qemuOptions = [
  "-machine q35 -m 256 -nodefaults -display none -serial stdio -no-reboot",
  "-global ICH9-LPC.noreboot=false -device i6300esb -device ipmi-bmc-sim,id=bmc -device isa-ipmi-kcs,bmc=bmc",
  // The machine's clocks count instructions, so the load of the test machine does not change a measurement.
  "-icount shift=2,sleep=off",
].flatMap((options) => options.split(" "));

function buildInitramfs(): string {
  const directory = testDirectory();
  const root = join(directory, "root");
  execFileSync("cp", ["-a", join(watchdogImage(), "root"), root]);
  const programs = {
    init: readFileSync(join(import.meta.dirname, "init.sh")),
    "bin/watchdog.sh": readFileSync(join(import.meta.dirname, "../../../deploy/watchdog.sh")),
    "bin/systemd-detect-virt": "#!/bin/sh\n[ -e /.container ]\n",
    "bin/systemctl": '#!/bin/sh\n[ "$1" != show ] || cat /run/dead-man.pid 2> /dev/null || echo 0\n',
  };
  for (const [path, text] of Object.entries(programs)) writeFileSync(join(root, path), text, { mode: 0o755 });
  execFileSync("sh", ["-c", "find . | bin/busybox cpio -o -H newc -R 0:0 > ../initrd"], { cwd: root, stdio: "pipe" });
  return join(directory, "initrd");
}

export async function bootMachine() {
  const qemu = spawn("qemu-system-x86_64", [
    ...qemuOptions,
    ...["-kernel", join(watchdogImage(), "vmlinuz"), "-initrd", buildInitramfs()],
    ...["-append", "console=ttyS0 loglevel=1 no_timer_check mitigations=off cryptomgr.notests"],
  ]);
  onTestFinished(() => void qemu.kill("SIGKILL"));
  let output = "";
  let hasEnded = false;
  for (const stream of [qemu.stdout, qemu.stderr])
    stream.on("data", (data) => {
      output += data;
    });
  qemu.on("close", () => {
    hasEnded = true;
  });

  async function response() {
    await vi.waitFor(() => expect(hasEnded || /\[exit \d+]\n/.test(output), output).toBe(true), { timeout: 240_000 });
    const [text = "", status = "reset"] = output.split(/\[exit (\d+)]\n/);
    output = "";
    return { text: text.trim(), status };
  }

  /** Time runs fast while the machine is idle, so a device must not stay armed and unfed between two commands. */
  async function run(command: string, expectedStatus = "0"): Promise<string> {
    qemu.stdin.write(`${command}\n`);
    const { text, status } = await response();
    expect(status, `${command}: ${text.slice(0, 2_000)}`).toBe(expectedStatus);
    return text;
  }

  /** Returns the seconds for which the machine still runs after the last feed. */
  async function secondsUntilReset(devices = "$(linked)"): Promise<number> {
    const uptimes = (await run(`hang ${devices}`, "reset")).match(/[\d.]+(?=;)/g) ?? [];
    return Math.round((Number(uptimes.at(-1)) - Number(uptimes[0])) * 100) / 100;
  }

  expect(await response()).toMatchObject({ status: "0" });
  return { run, secondsUntilReset };
}
