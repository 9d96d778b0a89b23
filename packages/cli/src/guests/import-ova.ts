import { resolve } from "node:path";
import { nameOfOva } from "@berth/agent/commands/import/import";
import { bridgeName } from "@berth/agent/commands/new/new-guest-request";
import { newGuestFields } from "@berth/agent/converge/new-guest-schema";
import type { Session } from "../core/session.ts";
import { requireGuestName, requireHostClass, requirePath } from "./guest-options.ts";
import { requireValid, usage } from "./option-errors.ts";
import { type JobOptions, runJob } from "./run-job.ts";

export interface OvaOptions {
  readonly ova?: string;
  readonly pool?: string;
  readonly bridge?: string;
  readonly network?: string;
  readonly host?: string;
}

export async function importOva(
  file: string,
  names: readonly string[],
  options: OvaOptions & JobOptions,
  session: Session,
) {
  const [{ pool, bridge, network, host }, [name, another], ova] = [options, names, resolve(file)];
  const { shape } = newGuestFields;
  if (another !== undefined) throw usage("an OVA has one guest", "Give one name, or none.");
  if (pool === undefined) throw usage("--ova needs --pool", "`berth get pools` lists them.");
  requirePath(ova);
  if (name !== undefined) requireGuestName(name);
  else
    requireValid(shape.name, nameOfOva(ova), `the guest cannot be named after ${ova}`, "Give its name as an argument.");
  requireValid(shape.pool, pool, `--pool "${pool}" is not a pool's name`, "`berth get pools` lists them.");
  requireValid(
    shape.network,
    network,
    `--network "${network}" is not a network name`,
    "`berth get networks` lists them.",
  );
  requireValid(
    bridgeName.optional(),
    bridge,
    `--bridge "${bridge}" is not an interface name`,
    "`ip link show type bridge` lists this host's bridges.",
  );
  if (host !== undefined) requireHostClass(host);
  await runJob({ kind: "import", ova, name, pool, bridge, network, host_class: host }, options, session);
}
