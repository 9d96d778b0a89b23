/** Emulated Xen hosts with Debian's default setup, on a bridge in the test's own network namespace. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildDebianPackage } from "../../../support/debian-package.ts";
import { debianImage } from "../image.ts";
import { Machine } from "../machine.ts";

/** Path of the guests' kernel (`guest.c`) on every host. */
export const guestKernel = "/var/tmp/guest";
export const bridgeAddress = "10.79.0.254";
export const hostMemory = { memoryMib: 3072, dom0Mib: 1024 };

export class XenLab {
  readonly directory = mkdtempSync(join(tmpdir(), "berth-xen-"));
  readonly #machines: Machine[] = [];
  readonly #processes: ChildProcess[] = [];
  #namespace = "";

  /** @param init.withPackage whether the hosts get Berth's package, as /var/tmp/berth.deb */
  static async open(init: { readonly withPackage: boolean }): Promise<XenLab> {
    const lab = new XenLab();
    lab.#packPayload(init.withPackage);
    const bridge = `ip link add wire up type bridge && ip address add ${bridgeAddress}/24 dev wire && ip link set lo up`;
    const holder = lab.#start(["unshare", "--net", "sh", "-c", `${bridge}; echo; exec sleep infinity`]);
    await once(holder.stdout, "readable");
    lab.#namespace = `/proc/${holder.pid}/ns/net`;
    return lab;
  }

  /** Resolves when libvirtd responds. The ticks of `guests` are forwarded to the test. */
  async host(name: string, guests: readonly string[] = []): Promise<Machine> {
    const [image, directory] = [debianImage("xen"), join(this.directory, name)];
    mkdirSync(directory);
    execFileSync("cp", ["--sparse=always", "--reflink=auto", join(image, "root.img"), join(directory, "disk.img")]);
    this.run("sh", "-c", `ip tuntap add ${name} mode tap && ip link set ${name} master wire up`);
    const number = this.#machines.length + 1;
    const options = {
      image,
      folder: directory,
      load: join(this.directory, "load.tar"),
      wire: { namespace: this.#namespace },
    };
    const machine = new Machine({ name, number, watchdog: false, guests, ...hostMemory, ...options });
    this.#machines.push(machine);
    await machine.powerOn();
    await machine.must(`set -e
      tar -xf /dev/vdb -C /var/tmp
      printf '[Match]\\nName=e*\\n[Network]\\nAddress=10.79.0.${number}/24\\n' > /etc/systemd/network/20-wire.network
      systemctl is-system-running --wait || true
      networkctl reload
      # Debian starts libvirtd beside the daemons of Xen, and it may have come first.
      timeout 60 virsh -c xen:///system version || systemctl restart libvirtd`);
    return machine;
  }

  /** Returns the path of a local Unix socket that leads through TCP `port` to the socat address `what` in the host. */
  async forward(host: Machine, port: number, what: string): Promise<string> {
    const socket = join(this.directory, host.name, `${port}.sock`);
    await host.must(`systemd-run -q socat TCP-LISTEN:${port},fork,nodelay,backlog=64 ${what}`);
    const target = `TCP:10.79.0.${this.#machines.indexOf(host) + 1}:${port},nodelay,retry=60`;
    // socat's first log line shows that it is listening.
    await once(this.spawn("socat", "-d", "-d", `UNIX-LISTEN:${socket},fork,backlog=64`, target).stderr, "data");
    return socket;
  }

  /** Runs a local program to completion in the lab's network namespace. */
  run(...command: readonly string[]): string {
    return execFileSync("nsenter", [`--net=${this.#namespace}`, ...command], { encoding: "utf8" });
  }

  /** Starts a local program in the lab's network namespace. It is killed when the lab closes. */
  spawn(...command: readonly string[]) {
    return this.#start(["nsenter", `--net=${this.#namespace}`, ...command]);
  }

  async close(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.powerOff()));
    for (const child of this.#processes) child.kill("SIGKILL");
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 });
  }

  #start(command: readonly string[]) {
    const child = spawn("setpriv", ["--pdeathsig", "KILL", ...command]);
    this.#processes.push(child);
    child.stderr.resume();
    return child;
  }

  #packPayload(withPackage: boolean): void {
    const tree = join(this.directory, "load");
    mkdirSync(tree);
    if (withPackage) renameSync(buildDebianPackage(tree), join(tree, "berth.deb"));
    const bare = "-O1 -ffreestanding -mgeneral-regs-only -fno-stack-protector -fno-pie -no-pie -nostdlib -static";
    execFileSync("gcc", [...bare.split(" "), "-o", join(tree, "guest"), join(import.meta.dirname, "guest.c")]);
    execFileSync("tar", ["-cf", `${tree}.tar`, "-C", tree, "."]);
    rmSync(tree, { recursive: true });
  }
}
