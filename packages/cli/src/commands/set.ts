import type { GuestDetails } from "@berth/agent/guests/guest-calls";
import { formatBytes } from "@berth/model";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { changeHardware, type Effect, editSize } from "../guests/change-hardware.ts";
import { addChangeOptions } from "../guests/change-options.ts";
import { parseCpus, parseMemoryMib, parseMib } from "../guests/guest-options.ts";
import { RemoteGuest } from "../guests/remote-guest.ts";
import type { SignOptions } from "../policy/sign.ts";

interface Options extends SignOptions {
  readonly memory?: string;
  readonly cpus?: string;
  readonly disk?: string;
}

const mebibyte = 1024 ** 2;

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--memory <size>", "memory, such as 4G")
    .option("--cpus <count>", "virtual CPUs")
    .option("--disk <size>", "the size of its first disk, or of another as in vdb=100G");
  addChangeOptions(command).action((text: string, options: Options) => set(parseGuest(text), options, session));
}

async function set(name: string, options: Options, session: Session): Promise<void> {
  const cpus = options.cpus === undefined ? undefined : parseCpus(options.cpus);
  const memoryKib = options.memory === undefined ? undefined : 1024 * parseMemoryMib(options.memory);
  const [, named, size] = options.disk?.match(/^(?:(\w+)=)?(.*)$/s) ?? [];
  const diskMib = size === undefined ? undefined : parseMib("--disk", size);
  if ((cpus ?? memoryKib ?? diskMib) === undefined) throw new CliError("USAGE", "give --memory, --cpus or --disk");
  const guest = await RemoteGuest.find(name, options, session);
  const now = await guest.details();
  if (memoryKib !== undefined) await requireMemory(guest, now, memoryKib * 1024);
  const target = named ?? now.disks.find(({ writable }) => writable)?.target ?? "vda";
  const task = diskMib === undefined ? undefined : ({ kind: "grow-disk", target, bytes: diskMib * mebibyte } as const);
  const resizes = (cpus ?? memoryKib) !== undefined;
  // libvirt's XML has no place for the size of a disk, so only `env_disk` states one.
  const statesDisk = (diskMb: number | undefined) => diskMib !== undefined && diskMb !== undefined && target === "vda";
  const effects = [cpus && cpuEffect(now, cpus), memoryKib && memoryEffect(now, memoryKib * 1024)].flatMap(
    (effect) => effect || [],
  );
  await changeHardware(
    guest,
    now.active,
    {
      command: "set",
      effects: effects.filter(({ isIn }) => !now.active || !isIn(now) || !isIn(now.next_start ?? now)),
      work: task && { task, plan: await guest.plan(task) },
      concerns: ({ resources }) => resizes || statesDisk(resources.diskMb),
      edit(editor, promise) {
        if (resizes) editSize(editor, promise, { cpus, memoryKib });
        if (statesDisk(promise.resources.diskMb)) editor.setResource("env_disk", String(diskMib));
      },
    },
    options,
    session,
  );
}

function cpuEffect({ name, vcpus, vcpus_max }: GuestDetails, wanted: number): Effect {
  return {
    text: `The CPUs of ${name} change from ${vcpus} to ${wanted}`,
    later: wanted > vcpus_max ? `the running guest takes at most ${vcpus_max}` : undefined,
    isIn: (hardware) => hardware.vcpus === wanted,
  };
}

function memoryEffect({ name, memory_bytes, memory_max_bytes }: GuestDetails, wanted: number): Effect {
  return {
    text: `The memory of ${name} changes from ${formatBytes(memory_bytes)} to ${formatBytes(wanted)}`,
    later: wanted > memory_max_bytes ? `the running guest takes at most ${formatBytes(memory_max_bytes)}` : undefined,
    isIn: (hardware) => hardware.memory_bytes === wanted,
  };
}

/** Memory that the host lacks would endanger its other guests now, or keep this one off after its next stop. */
async function requireMemory({ client, host, name }: RemoteGuest, now: GuestDetails, wanted: number): Promise<void> {
  const hosts = (await client.list("hosts")).items.filter(
    (each) => each.state === "up" && each.hypervisor && (!now.active || each.name === host),
  );
  const free = Math.max(...hosts.map(({ memory_free_bytes }) => memory_free_bytes ?? Number.POSITIVE_INFINITY));
  if (wanted <= now.memory_bytes || wanted - (now.active ? now.memory_bytes : 0) <= free) return;
  throw new CliError(
    "REFUSED",
    `${now.active ? host : "the emptiest host"} has only ${formatBytes(free)} of memory free for ${name}`,
    {
      remedy: "Choose less, or first make room with `berth move`. `berth get hosts` shows the free memory.",
    },
  );
}
