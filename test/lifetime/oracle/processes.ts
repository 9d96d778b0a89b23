/** Reads the hosts' QEMU processes from `/proc` and from libvirt's state files. */
import { execFile } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { promisify } from "node:util";
import { imageAt, sectorBytes } from "./disks.ts";
import type { FirmwareFiles } from "./firmware.ts";

export interface Machine {
  readonly host: string;
  /** The path at which the test sees the host's root directory. */
  readonly root: string;
}

export interface Process extends Machine {
  readonly guest: string;
  /** False while it is paused or frozen. */
  readonly executes: boolean;
  readonly cpus: number;
  /** The writable disks by target. Each has its top image first. */
  readonly disks: ReadonlyMap<string, { readonly alias: string; readonly files: readonly string[] }>;
  readonly firmware?: FirmwareFiles | undefined;
}

/** An unused DMA page register. It survives a migration. The boot sector writes 2 to it, and the oracle 1. */
export const markPort = 0x81;
/** Further such registers. They ask the boot sector to write a number to the firmware state, and it clears `request`. */
export const firmwarePorts = { low: 0x82, high: 0x83, request: 0x87 };

export function processesOn(machine: Machine): Process[] {
  const directory = `${machine.root}/run/libvirt/qemu`;
  const files = unlessGone(() => readdirSync(directory)).filter((file) => file.endsWith(".xml"));
  return files.flatMap((file) =>
    unlessGone(() => {
      const xml = readFileSync(`${directory}/${file}`, "utf8");
      const [, state, pid] = /<domstatus state='(\w+)'.* pid='(\d+)'/.exec(xml) ?? [];
      const isFrozen = /\) [TZ] /.test(readFileSync(`${machine.root}/proc/${pid}/stat`, "utf8"));
      const domain = xml.slice(xml.indexOf("<domain "));
      const [, current, maximum] = /<vcpu [^>]*?(?:current='(\d+)')?>(\d+)</.exec(domain) ?? [];
      const [guest, executes] = [file.slice(0, -".xml".length), state === "running" && !isFrozen];
      const [cpus, firmware] = [Number(current ?? maximum), firmwareIn(domain, machine)];
      return [{ ...machine, guest, executes, cpus, disks: disksIn(domain), firmware }];
    }),
  );
}

function disksIn(xml: string): Process["disks"] {
  const disks = (xml.match(/<disk .*?<\/disk>/gs) ?? []).filter((disk) => !disk.includes("<readonly/>"));
  return new Map(
    disks.map((disk) => {
      const sources = disk.replace(/<mirror.*<\/mirror>/s, "").match(/(?<=<source [^>]*(?:file|dev|name)=')[^']+/g);
      const files = (sources ?? []).map(imageAt);
      return [
        /<target dev='(\w+)/.exec(disk)?.[1] ?? "",
        { alias: /<alias name='([^']+)/.exec(disk)?.[1] ?? "", files },
      ];
    }),
  );
}

function firmwareIn(xml: string, { root }: Machine): FirmwareFiles | undefined {
  const [variables, uuid] = [/<nvram[^>]*>([^<]+)/, /<uuid>([^<]+)/].map((pattern) => pattern.exec(xml)?.[1]);
  const tpm = `${root}/var/lib/libvirt/swtpm/${uuid}/tpm2/tpm2-00.permall`;
  return variables === undefined ? undefined : { variables: `${root}${variables}`, tpm };
}

function unlessGone<Item>(read: () => Item[]): Item[] {
  try {
    return read();
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return [];
    throw error;
  }
}

/** Describes each guest that executes twice, and each image that one process writes while another uses it. */
export function overlaps(processes: readonly Process[]): string[] {
  const executing = processes.filter(({ executes }) => executes);
  return executing.flatMap((one) =>
    executing.flatMap((other) => {
      if (one === other) return [];
      if (one.guest === other.guest) return `${one.guest} runs on ${[one.host, other.host].sort().join(" and ")}`;
      const used = [...other.disks.values()].flatMap(({ files }) => files);
      const written = [...one.disks.values()].map(({ files: [top = ""] }) => top).filter((top) => used.includes(top));
      return written.map((file) => `${one.guest} writes to ${file} while ${other.guest} uses it`);
    }),
  );
}

/** Returns an empty string if the process has ended or does not answer. */
async function monitor({ root, guest }: Process, lines: readonly string[]): Promise<string> {
  const script = lines.map((line) => `qemu-monitor-command ${guest} --hmp '${line}'`).join(";");
  const uri = `qemu+unix:///system?socket=${root}/run/libvirt/libvirt-sock`;
  const result = promisify(execFile)("virsh", ["-c", uri, script], { timeout: 60_000 });
  return result.then(
    ({ stdout }) => stdout.trim(),
    () => "",
  );
}

/** Says whether the guest has booted since the last call of {@link write}. */
export async function runOf(process: Process): Promise<"same" | "new" | "booting"> {
  const mark = await monitor(process, [`i /b ${markPort}`]);
  return mark.endsWith("01") ? "same" : mark.endsWith("02") ? "new" : "booting";
}

/** Makes the process write and flush one number for each target. The monitor does not report a failed write. */
export async function write(process: Process, numbers: ReadonlyMap<string, number>): Promise<void> {
  const lines = [...numbers].flatMap(([target, number]) =>
    [`write -P 1 ${number * sectorBytes} ${sectorBytes}`, "flush"].map(
      (request) => `qemu-io -d /machine/peripheral/${process.disks.get(target)?.alias}/virtio-backend "${request}"`,
    ),
  );
  await monitor(process, [`o /b ${markPort} 1`, ...lines]);
}

/** Makes the guest write one number to its UEFI variables and its TPM. Returns whether it has confirmed that. */
export async function writeFirmware(process: Process, number: number): Promise<boolean> {
  const { low, high, request } = firmwarePorts;
  await monitor(process, [`o /b ${low} ${number & 0xff}`, `o /b ${high} ${number >> 8}`, `o /b ${request} 1`]);
  for (const endMs = performance.now() + 10_000; performance.now() < endMs; ) {
    const state = await monitor(process, [`i /b ${request}`]);
    if (!state.endsWith("01")) return state.endsWith("00");
  }
  return false;
}
