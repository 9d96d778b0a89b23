import { RemoteGuest } from "@berth/agent/commands/shared/remote-guest";
import { splitListBefore } from "@berth/model/typed-list";
import type { Command } from "commander";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { repeated } from "../core/options.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addChangeOptions } from "../guests/change-options.ts";
import { asOwnError, fleetAccess } from "../guests/fleet-access.ts";
import { runJob } from "../guests/run-job.ts";
import { addSettingOptions, readSettings, type SettingOptions } from "../guests/setting-options.ts";
import { mibOf, parseCpus, parseMemoryMib, parseMib } from "../guests/sizes.ts";
import type { SignOptions } from "../policy/sign.ts";

interface Options extends SignOptions, SettingOptions {
  readonly memory?: string;
  readonly pool?: string;
  readonly cpus?: string;
  readonly up?: true;
  readonly disk?: readonly string[];
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--memory <size>", "memory, such as 4G or +1G")
    .option("--pool <name>", "move its disks to this pool, or one as in vdb=fast, and keep the old ones")
    .option("--cpus <count>", "virtual CPUs")
    .option("--up", "let it run, if policy keeps it down")
    .option(
      "--disk <size>",
      "the size of its first disk, or of another as in vdb=100G or vdb=+10G; can be repeated",
      repeated,
    );
  addChangeOptions(addSettingOptions(command)).action((text: string, options: Options) =>
    set(parseGuest(text), options, session),
  );
}

async function set(guest: string, options: Options, session: Session): Promise<void> {
  const cpus = options.cpus === undefined ? undefined : parseCpus(options.cpus);
  const settings = readSettings(options);
  const details = async () => {
    const fleet = fleetAccess(await connect(options, session));
    return RemoteGuest.find(guest, fleet)
      .then((found) => found.details())
      .catch(asOwnError);
  };
  const memoryMib = () => details().then((now) => mibOf((now.next_start ?? now).memory_bytes));
  const diskMib = async (target: string | undefined) => {
    const disk = (await details()).disks.find((each) =>
      target === undefined ? each.writable : each.target === target,
    );
    if (disk?.size_bytes !== undefined) return mibOf(disk.size_bytes);
    throw new CliError("REFUSED", `the present size of ${target ?? "the first disk"} of ${guest} is unknown`, {
      remedy: "Give the whole size, without the plus. `berth describe` lists the guest's disks.",
    });
  };
  // A size may contain a space. An empty value stays, so that it is refused.
  const entriesOf = (text: string) => (text.includes("=") ? splitListBefore(text, /\w+=/) : text);
  const readDisk = async (text: string) => {
    const [, target, size = ""] = text.match(/^(?:(\w+)=)?(.*)$/s) ?? [];
    return { target, size_mib: await parseMib("--disk", size, () => diskMib(target)) };
  };
  const memory_mib = options.memory === undefined ? undefined : await parseMemoryMib(options.memory, memoryMib);
  const disks = options.disk && (await Promise.all(options.disk.flatMap(entriesOf).map(readDisk)));
  const changes = {
    cpus,
    memory_mib,
    disks,
    ...(options.pool !== undefined && readPool([entriesOf(options.pool)].flat())),
    up: options.up,
    ...settings,
  };
  if (Object.values(changes).every((value) => value === undefined))
    throw new CliError("USAGE", "give --memory, --cpus, --disk, --pool or another change; see `berth set --help`");
  await runJob({ kind: "set", guest, ...changes }, options, session);
}

function readPool(entries: readonly string[]) {
  const moves = entries.map((text) => /^(?:(?<target>\w+)=)?(?<pool>.*)$/s.exec(text)?.groups ?? {});
  const [[pool, another], targets] = [
    new Set(moves.map((move) => move.pool)),
    moves.flatMap(({ target }) => target ?? []),
  ];
  if (another !== undefined)
    throw new CliError("USAGE", "--pool names several pools", { remedy: "Run the command once for each." });
  return { pool, targets: targets.length === moves.length ? targets : undefined };
}
