import { refuseExistingPool, requireUsablePool } from "@berth/agent/operations/setting-checks";
import type { VolumeItem } from "@berth/agent/status/items/site-items";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { confirmLoss } from "../core/confirm.ts";
import { addOutputOptions, listed, outputChoice } from "../core/options.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { addChangeOptions } from "../guests/change-options.ts";
import { runJob } from "../guests/run-job.ts";
import { addFleetOptions } from "../membership/fleet-options.ts";
import { distribute, type SettingOptions, signed } from "../membership/fleet-setting.ts";
import type { ListView } from "../output/list-view.ts";
import { addOutcomeOption } from "../output/outcomes.ts";
import type { SignOptions } from "../policy/sign.ts";
import type { PoolOptions } from "../pools/pool-options.ts";

interface AddOptions extends SettingOptions, PoolOptions {
  readonly anyway?: true;
  readonly rate?: string;
}

export function define(command: Command, session: Session): void {
  addFleetOptions(addOutcomeOption(command.command("add")))
    .summary("check a pool on its hosts, and add it")
    .description("Checks a pool on its hosts, and adds it. This needs the fleet key.")
    .argument("<name>", "its name")
    .argument("<source>", "dir:PATH, rbd:POOL or drbd:VOLUME-GROUP")
    .option("--hosts <hosts>", "drbd: the two hosts, as h1,h2 or with the addresses of a link, as h1=192.0.2.1", listed)
    .option("--monitors <addresses>", "rbd: the monitors, as in mon_host of ceph.conf (default: that file's)", listed)
    .option("--user <name>", "rbd: Ceph's user; a keyring can name it instead (default: libvirt)")
    .option("--key-file <file>", "rbd: that user's key, as `ceph auth get-key` prints it, or a keyring")
    .option("--rate <size>", "the most that Berth zeroes, copies, compares or resynchronizes in a second, as 200M")
    .option("--anyway", "dir and rbd: add it although some hosts cannot use it")
    .action((name: string, source: string, options: AddOptions) => add(name, source, options, session));
  addFleetOptions(addOutcomeOption(command.command("remove")))
    .summary("remove a pool, and keep its volumes")
    .description("Removes a pool. Its volumes stay, and their guests keep running.")
    .argument("<name>", "its name")
    .action((name: string, options: SettingOptions) => remove(name, options, session));
  addAgentOptions(addOutputOptions(command.command("volumes")))
    .summary("list the volumes of a pool")
    .description("Lists the volumes of a pool, each with the guest that last ran on it and the fleet that owns it.")
    .argument("<name>", "its name")
    .action(async (name: string, options: AgentOptions & OutputChoice) => {
      const { items, asSeenBy } = await (await connect(options, session)).volumes(name);
      await session.list(volumeView, items, outputChoice(options), { asSeenBy });
    });
  addChangeOptions(command.command("delete-volume"))
    .summary("delete a volume that no guest uses")
    .description("Deletes a volume that this fleet has created and that no guest uses. This needs root.")
    .argument("<name>", "the name of the pool")
    .argument("<volume>", "as in `berth pool volumes`")
    .option("--unknown-owner", "delete it although nothing shows which fleet it belongs to")
    .action(async (pool: string, guest: string, options: SignOptions & { readonly unknownOwner?: true }) => {
      const owner = options.unknownOwner && { unknown_owner: true };
      await runJob({ kind: "delete-volume", pool, guest, ...owner }, options, session, async () => {
        if (options.dryRun !== true) await confirmLoss([], options, session);
      });
    });
  addChangeOptions(command.command("repair"))
    .summary("restore the replicas on a replaced disk or host")
    .description("Restores the DRBD replicas of a pool or a guest on a replaced disk or host, from the current ones.")
    .argument("<guest>", "pool/NAME, guest/NAME or NAME")
    .option("--from <host>", "the host whose replicas are current, where no record shows that")
    .action(async (text: string, { from, ...options }: SignOptions & { readonly from?: string }) => {
      const subject = text.startsWith("pool/")
        ? ({ guest: text.slice(5), scope: "pool" } as const)
        : { guest: parseGuest(text) };
      await runJob({ kind: "repair-replicas", ...subject, ...(from !== undefined && { from }) }, options, session);
    });
  addChangeOptions(command.command("verify"))
    .summary("compare the replicas of a pool")
    .description("Compares the DRBD replicas of each volume of a pool, and fails if they differ. It changes nothing.")
    .argument("<name>", "its name")
    .action(async (pool: string, options: SignOptions) => {
      await runJob({ kind: "verify-replicas", pool: pool.replace(/^pool\//, "") }, options, session);
    });
}

const volumeView: ListView<VolumeItem> = {
  kind: "VolumeList",
  columns: [
    { title: "NAME", cell: ({ name }) => name },
    { title: "GUEST", cell: ({ guest }) => guest ?? "-" },
    { title: "OWNER", cell: ({ owner }) => owner ?? "unknown" },
    { title: "CREATED-FOR", wide: true, cell: ({ created_for }) => created_for ?? "-" },
  ],
  name: ({ name }) => name,
  json: (item) => item,
};

async function add(name: string, source: string, options: AddOptions, session: Session): Promise<void> {
  const { parseRate, readPool } = await import("../pools/pool-options.ts");
  const { pool: storage, key } = readPool(name, source, options, (text) => session.note(`warning: ${text}.`, "yellow"));
  const pool = options.rate === undefined ? storage : { ...storage, mibPerSecond: await parseRate(options.rate) };
  const candidate = await signed(`pools.${name}`, pool, key, options, session);
  const client = await connect(options, session);
  refuseExistingPool(name, (await client.list("pools")).items);
  const { items } = await client.checkPool(candidate);
  requireUsablePool({ type: pool.type, source }, items, options.anyway === true);
  for (const { host, problem } of items) if (problem !== null) session.note(`On ${host}: ${problem}`, "yellow");
  const complete =
    pool.type === "drbd" ? { ...pool, hosts: items.map(({ host, address }) => ({ host, address })) } : pool;
  await distribute(
    "pool add",
    `pool/${name}`,
    await signed(`pools.${name}`, complete, key, options, session),
    options,
    session,
  );
  session.note(
    `The pool ${name} is ready on ${items.flatMap(({ host, problem }) => (problem === null ? host : [])).join(", ")}.`,
  );
}

async function remove(name: string, options: SettingOptions, session: Session): Promise<void> {
  const setting = await signed(`pools.${name}`, null, undefined, options, session);
  if (
    !(await (await connect(options, session)).list("pools")).items.some((each) => each.declared && each.name === name)
  )
    throw new CliError("NOT_FOUND", `the fleet has no pool "${name}"`, { remedy: "See `berth get pools`." });
  await distribute("pool remove", `pool/${name}`, setting, options, session);
  session.note(`The pool ${name} is removed. Its volumes stay, and their guests keep running.`);
}
