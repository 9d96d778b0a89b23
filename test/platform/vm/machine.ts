/**
 * A complete machine with its own kernel, clock, systemd and libvirt. It runs in QEMU without acceleration, so it works
 * wherever QEMU does. Commands run through QEMU's guest agent, a power cut kills the QEMU process, and hardware events
 * come from QEMU's monitor.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, openSync, readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { JsonSocket, type Message } from "./json-socket.ts";

export interface MachineInit {
  readonly name: string;
  /** From 1 to 250. The machine's address is 10.79.0.NUMBER. */
  readonly number: number;
  /** Directory with the kernel and initrd (`image.sh`). */
  readonly image: string;
  readonly folder: string;
  /** A file that is attached as a second, read-only disk. */
  readonly load: string;
  /** A UDP multicast port on loopback, or a network namespace with a tap device named after each machine. */
  readonly wire: number | { readonly namespace: string };
  /** If set, the machine boots Xen and gives dom0 this much memory. @default no Xen */
  readonly dom0Mib?: number;
  readonly watchdog: boolean;
  /** Guests whose ticks are forwarded to the test (`ticks`). */
  readonly guests: readonly string[];
  /** @default 1024 */
  readonly memoryMib?: number;
}

/** A QMP event of the machine, such as `RESET`, `WATCHDOG` or `SHUTDOWN`. */
export interface MachineEvent {
  readonly event: string;
  readonly atMs: number;
  readonly data: Readonly<Record<string, unknown>>;
}

/** The exit status of a command and its merged stdout and stderr. */
export interface CommandResult {
  readonly status: number;
  readonly out: string;
}

/** An emulated machine, off until `powerOn`. All times are `performance.now()` of this process. */
export class Machine {
  readonly events: MachineEvent[] = [];
  /** Arrival times of each guest's ticks from this machine. */
  readonly ticks = new Map<string, number[]>();
  readonly #init: MachineInit;
  #qemu: ChildProcess | undefined;
  #monitor: JsonSocket | undefined;
  #agent: JsonSocket | undefined;
  #tickers: Socket[] = [];

  constructor(init: MachineInit) {
    this.#init = init;
  }

  get name(): string {
    return this.#init.name;
  }

  get console(): string {
    return readFileSync(join(this.#init.folder, "console.log"), "utf8");
  }

  /** Starts the machine and resolves when its QEMU guest agent responds. */
  async powerOn(): Promise<void> {
    const { folder, guests, wire } = this.#init;
    mkdirSync(folder, { recursive: true });
    const log = openSync(join(folder, "qemu.log"), "a");
    const inside = typeof wire === "number" ? [] : ["nsenter", `--net=${wire.namespace}`];
    const args = [
      "--pdeathsig",
      "KILL",
      ...inside,
      "qemu-system-x86_64",
      ...this.#boot(),
      ...this.#hardware(),
      ...this.#ports(),
    ];
    this.#qemu = spawn("setpriv", args, { stdio: ["ignore", log, log] });
    this.#qemu.on("error", () => {});
    const onEvent = ({ event = "", data = {} }: Message, atMs: number) => {
      this.events.push({ event, atMs, data });
      if (event === "RESET") this.#agent?.rejectPending("the machine was reset");
    };
    this.#monitor = await this.#opened("monitor", onEvent);
    await this.#monitor.request("qmp_capabilities");
    this.#agent = await this.#opened("agent", () => {});
    for (const guest of guests) this.#listen(guest);
    await this.booted();
  }

  async booted(withinMs = 3_600_000): Promise<void> {
    const endMs = performance.now() + withinMs;
    for (;;) {
      const ping = this.#agent?.request("guest-ping").then(() => true);
      if (await Promise.race([ping?.catch(() => delay(100, false)), delay(2_000, false)])) return;
      if (performance.now() > endMs) throw new Error(`${this.name} does not boot:\n${this.console.slice(-2_000)}`);
    }
  }

  /** Runs a shell command as root. */
  async run(line: string, withinMs = 1_800_000): Promise<CommandResult> {
    const agent = this.#agent;
    if (agent === undefined) throw new Error(`${this.name} is off`);
    const args = { path: "/bin/sh", arg: ["-c", `exec 2>&1\n${line}`], "capture-output": true };
    const { pid } = (await agent.request("guest-exec", args)) as { pid: number };
    const beganMs = performance.now();
    const endMs = beganMs + withinMs;
    while (performance.now() < endMs) {
      const status = (await agent.request("guest-exec-status", { pid })) as ExecStatus;
      if (status.exited) {
        const out = Buffer.from(status["out-data"] ?? "", "base64").toString("utf8");
        return { status: status.exitcode ?? 128 + (status.signal ?? 0), out };
      }
      // Poll less often the longer the command takes, because each response costs emulated CPU time.
      await delay(Math.min(50 + (performance.now() - beganMs) / 4, 2_000));
    }
    throw new Error(`${this.name}: not done within ${withinMs / 1000} s: ${line}`);
  }

  async must(line: string, withinMs?: number): Promise<string> {
    const { status, out } = await this.run(line, withinMs);
    if (status !== 0) throw new Error(`${this.name}: ${line}: ended with ${status}\n${out}`);
    return out;
  }

  async link(up: boolean): Promise<void> {
    await this.#monitor?.request("set_link", { name: "wire", up });
  }

  async powerOff(): Promise<void> {
    const qemu = this.#qemu;
    this.#qemu = undefined;
    for (const socket of this.#tickers.splice(0)) socket.destroy();
    this.#agent?.close();
    this.#monitor?.close();
    if (qemu === undefined || qemu.exitCode !== null || qemu.signalCode !== null) return;
    const gone = new Promise((resolve) => qemu.once("exit", resolve));
    qemu.kill("SIGKILL");
    await gone;
  }

  #boot(): string[] {
    const { name, image, dom0Mib } = this.#init;
    const [kernel, initrd] = [join(image, "vmlinuz"), join(image, "initrd.img")];
    const args = `root=/dev/vda rw mitigations=off systemd.hostname=${name}`;
    if (dom0Mib === undefined) {
      return ["-cpu", "max", "-kernel", kernel, "-initrd", initrd, "-append", `${args} console=ttyS0`];
    }
    return [
      // Enable few CPU features, because Xen 4.17 does not start with QEMU's emulation of SMAP.
      ...[
        "-cpu",
        "qemu64,+svm,+npt,+ssse3,+sse4.1,+sse4.2,+popcnt,+rdrand,+fsgsbase",
        "-kernel",
        join(image, "xen"),
        "-initrd",
        `${kernel} ${args} console=hvc0 quiet,${initrd}`,
      ],
      ...["-append", `console=com1 dom0_mem=${dom0Mib}M,max:${dom0Mib}M spec-ctrl=no xpti=no bootscrub=0`],
    ];
  }

  #hardware(): string[] {
    const { name, number, folder, load, wire, watchdog, memoryMib = 1024 } = this.#init;
    const mac = `52:54:00:aa:00:${number.toString(16).padStart(2, "0")}`;
    // Even with cache=unsafe, killing QEMU loses only what the machine had not yet written, as in a real power cut.
    const disk = `file=${folder}/disk.img,format=raw,if=virtio,cache=unsafe`;
    const netdev =
      typeof wire === "number"
        ? `socket,mcast=230.0.0.79:${wire},localaddr=127.0.0.1`
        : `tap,ifname=${name},script=no,downscript=no`;
    return [
      ...["-name", name, "-uuid", `be570000-0000-4000-8000-0000000000${number.toString(16).padStart(2, "0")}`],
      ...["-machine", "pc", "-accel", "tcg,tb-size=256", "-smp", "1", "-m", String(memoryMib)],
      // Tie the machine's clock to executed instructions, so that a starved emulator causes no timeouts inside.
      ...["-icount", "shift=0,sleep=on"],
      ...["-display", "none", "-nodefaults", "-no-user-config", "-serial", `file:${folder}/console.log`],
      ...["-drive", disk, "-drive", `file=${load},format=raw,if=virtio,readonly=on`],
      ...["-netdev", `${netdev},id=wire`],
      ...["-device", `virtio-net-pci,netdev=wire,mac=${mac},romfile=`, "-device", "virtio-rng-pci"],
      ...(watchdog ? ["-device", "i6300esb", "-action", "watchdog=reset"] : []),
    ];
  }

  #ports(): string[] {
    const { guests } = this.#init;
    const socket = (id: string) => ["-chardev", `socket,id=${id},path=${this.#path(id)},server=on,wait=off`];
    const port = (id: string, name: string) => [
      ...socket(id),
      ...["-device", `virtserialport,chardev=${id},name=${name}`],
    ];
    return [
      ...[...socket("monitor"), "-mon", "chardev=monitor,mode=control"],
      ...["-device", "virtio-serial-pci", ...port("agent", "org.qemu.guest_agent.0")],
      ...guests.flatMap((guest) => port(guest, `ticks.${guest}`)),
    ];
  }

  #path(id: string): string {
    return join(this.#init.folder, `${id}.sock`);
  }

  async #opened(id: string, onEvent: (message: Message, atMs: number) => void): Promise<JsonSocket> {
    const endMs = performance.now() + 120_000;
    for (;;) {
      try {
        return await JsonSocket.open(this.#path(id), onEvent);
      } catch (error) {
        if (performance.now() > endMs || this.#qemu?.exitCode !== null) {
          throw new Error(`${this.name}: ${readFileSync(join(this.#init.folder, "qemu.log"), "utf8")}`, {
            cause: error,
          });
        }
        await delay(50);
      }
    }
  }

  #listen(guest: string): void {
    const times = this.ticks.get(guest) ?? [];
    this.ticks.set(guest, times);
    const socket = connect(this.#path(guest));
    socket.on("data", () => times.push(performance.now())).on("error", () => {});
    this.#tickers.push(socket);
  }
}

interface ExecStatus {
  readonly exited: boolean;
  readonly exitcode?: number;
  readonly signal?: number;
  readonly "out-data"?: string;
}
