/** Turns the arguments of `berth pool add` into a pool. An error names the argument or option that is wrong. */
import { hash } from "node:crypto";
import { isIP } from "node:net";
import { resolve } from "node:path";
import type { DeclaredPool } from "@berth/runtime/config/fleet-settings";
import { mibPerSecondMax, type Pool, poolName, poolSchema } from "@berth/runtime/config/pool";
import { CliError } from "../core/cli-error.ts";
import { usage } from "../guests/option-errors.ts";
import { parseMib } from "../guests/sizes.ts";
import { readCephCredentials } from "./ceph-credentials.ts";
import { parseMonitors } from "./ceph-monitors.ts";

export interface PoolOptions {
  readonly hosts?: readonly string[];
  readonly monitors?: readonly string[];
  readonly user?: string;
  readonly keyFile?: string;
}

/** @throws CliError USAGE */
export function readPool(
  name: string,
  source: string,
  { hosts, monitors, user, keyFile }: PoolOptions,
  warn: (text: string) => void,
): DeclaredPool {
  const [nameProblem] = poolName.safeParse(name).error?.issues ?? [];
  if (nameProblem !== undefined) throw new CliError("USAGE", `"${name}" is no name for a pool: ${nameProblem.message}`);
  const [, type, place = ""] = /^(dir|rbd|drbd):(.+)$/s.exec(source) ?? [];
  if (type === undefined) throw new CliError("USAGE", `"${source}" is not dir:PATH, rbd:POOL or drbd:VOLUME-GROUP`);
  if ((hosts !== undefined) !== (type === "drbd"))
    throw new CliError("USAGE", "a drbd pool needs --hosts, and no other takes it");
  if ((keyFile !== undefined) !== (type === "rbd") || (type !== "rbd" && (monitors ?? user) !== undefined))
    throw new CliError("USAGE", "an rbd pool needs --key-file, and no other takes that, --monitors or --user");
  if (hosts !== undefined)
    return { pool: checked(source, { type, group: groupOf(place), hosts: hosts.map(replicaHostOf) }) };
  if (keyFile === undefined) return { pool: checked(source, { type, path: resolve(place) }) };

  const servers = monitors && parseMonitors(monitors.join(","));
  const { user: client, key, keyOwner = client } = readCephCredentials(keyFile, user);
  if (keyOwner !== client) warn(`${keyFile} has the key of ${keyOwner}, but --user names ${client}`);
  if (client === "admin" && user === undefined)
    warn(`${keyFile} has the key of Ceph's administrator, which the QEMU process of every guest in the pool will hold`);
  // The same pool gets the same secret again, so that its guests follow a new key.
  const uuid = hash("sha256", JSON.stringify([name, place, client, servers?.join(",")])).replace(
    /(.{8})(.{4})(.{4})(.{4})(.{12}).*/,
    "$1-$2-$3-$4-$5",
  );
  const auth = { user: client, type: "ceph", uuid };
  const pool = { type, pool: place, servers: servers?.map((server) => server.toLowerCase()) ?? [], auth };
  return { pool: checked(source, pool), key };
}

/** Returns MiB per second. */
export async function parseRate(text: string): Promise<number> {
  const mib = await parseMib("--rate", text.replace(/\/s$/, ""));
  if (mib <= mibPerSecondMax) return mib;
  throw usage(`--rate ${text} is more than DRBD can be limited to`, "Give at most 4G, or leave the option out.");
}

/** LVM's own commands also take a volume group by its directory in /dev. */
function groupOf(place: string): string {
  const group = place.replace(/^\/dev\/|\/$/g, "");
  if (!group.includes("/")) return group;
  throw usage(`drbd:${place} does not name a volume group`, "Give a name that `vgs` lists, as in drbd:vg0.");
}

/** An address may have its prefix length, as `ip address` shows it. */
function replicaHostOf(text: string): { host: string; address?: string } {
  const [, host, given] = /^([^=]+)(?:=(.*))?$/s.exec(text) ?? [];
  const address = given?.replace(/\/\d{1,3}$/, "").replace(/^\[(.*)\]$/, "$1");
  if (host === undefined || (address !== undefined && isIP(address) === 0))
    throw usage(
      `--hosts: "${text}" is not HOST or HOST=ADDRESS`,
      "Write an IP address without a port, as in --hosts h1=192.0.2.1,h2=192.0.2.2.",
    );
  return { host, ...(address !== undefined && { address }) };
}

const optionByField: Readonly<Record<string, string>> = { hosts: "--hosts", servers: "--monitors", auth: "--user" };

function checked(source: string, pool: object): Pool {
  const { data, error } = poolSchema.safeParse(pool);
  if (data !== undefined) return data;
  const [issue] = error.issues;
  throw new CliError("USAGE", `${optionByField[String(issue?.path[0])] ?? source}: ${issue?.message}`);
}
