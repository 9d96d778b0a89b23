import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { repeated } from "../core/options.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addChangeOptions } from "../guests/change-options.ts";
import { parseCpus, parseMemoryMib, parseMib } from "../guests/guest-options.ts";
import { runJob } from "../guests/run-job.ts";
import type { SignOptions } from "../policy/sign.ts";

interface Options extends SignOptions {
  readonly memory?: string;
  readonly pool?: string;
  readonly cpus?: string;
  readonly disk?: readonly string[];
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--memory <size>", "memory, such as 4G")
    .option("--pool <name>", "move its disks to this pool while it runs, and keep the old ones")
    .option("--cpus <count>", "virtual CPUs")
    .option("--disk <size>", "the size of its first disk, or of another as in vdb=100G; can be repeated", repeated);
  addChangeOptions(command).action((text: string, options: Options) => set(parseGuest(text), options, session));
}

async function set(guest: string, options: Options, session: Session): Promise<void> {
  const cpus = options.cpus === undefined ? undefined : parseCpus(options.cpus);
  const memory_mib = options.memory === undefined ? undefined : parseMemoryMib(options.memory);
  const disks = options.disk?.map((text) => {
    const [, target, size = ""] = text.match(/^(?:(\w+)=)?(.*)$/s) ?? [];
    return { target, size_mib: parseMib("--disk", size) };
  });
  if ((cpus ?? memory_mib ?? disks ?? options.pool) === undefined)
    throw new CliError("USAGE", "give --memory, --cpus, --disk or --pool");
  await runJob({ kind: "set", guest, cpus, memory_mib, disks, pool: options.pool }, options, session);
}
