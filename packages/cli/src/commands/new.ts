import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { newGuestPolicy } from "@berth/agent/converge/new-guest-policy";
import type { NewGuest } from "@berth/agent/converge/new-guest-schema";
import { refuseKeptDisks, requireOnHosts } from "@berth/agent/jobs/commands/remote-guest";
import { withFollowedPolicy } from "@berth/agent/policy/rollout/followed-policy";
import { isSharedPath } from "@berth/agent/policy/shared-path";
import { AgentError } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import type { Command } from "commander";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";
import { creationTags } from "../guests/creation-tags.ts";
import { asOwnError, fleetAccess } from "../guests/fleet-access.ts";
import { addGuestOptions, type GuestOptions, noteNextSteps, readNewGuest } from "../guests/guest-options.ts";
import { runJob } from "../guests/run-job.ts";
import { wantsData } from "../output/outcomes.ts";
import { addSignOptions, type SignOptions } from "../policy/sign.ts";

type NewOptions = GuestOptions & SignOptions & { readonly push?: true; readonly pool?: string };

export function define(command: Command, session: Session): void {
  addGuestOptions(command)
    .argument("<guest>", "its name")
    .option("--pool <name>", "create its disk in this pool, as a copy of the image")
    .option("--push", "add it to the fleet's policy, and wait");
  addSignOptions(command).action((name: string, options: NewOptions) => create(name, options, session));
}

async function create(name: string, options: NewOptions, session: Session): Promise<void> {
  const guest = await readNewGuest(name, options, session);
  const { config } = await readDaemonConfig(options, session);
  if (options.push === true) return push({ ...guest, pool: options.pool }, config, options, session);
  if (options.pool !== undefined)
    throw new CliError("USAGE", "--pool needs --push, because only a job creates a volume");
  const { refuseConflicts } = await import("@berth/agent/jobs/policy-edits/guest-conflicts");
  const { loadPolicy } = await import("@berth/agent/policy/policy-load");
  if (wantsData(options)) throw new CliError("USAGE", "--output needs --push: without it, the output is policy");
  const followed = withFollowedPolicy(config);
  if (existsSync(followed.policyPath))
    await refuseConflicts(guest, await loadPolicy({ files: [], config: followed }), config).catch(asOwnError);
  checkStorage(guest, config, session);
  await checkName(guest, options, session);
  noteNextSteps(guest, options, session);
  session.data(newGuestPolicy({ ...guest, tags: await creationTags(name, config.stateDir) }));
}

async function push(guest: NewGuest, config: BerthConfig, options: NewOptions, session: Session): Promise<void> {
  await runJob({ kind: "new", definition: guest }, options, session, async () => {
    if (guest.pool === undefined) checkStorage(guest, config, session);
    await checkHosts(guest.name, options, session).catch(asOwnError);
    noteNextSteps(guest, options, session);
  });
  if (options.dryRun !== true) await noteInactiveNetwork(guest, options, session);
}

function checkStorage({ name, image }: NewGuest, { volumeDir }: BerthConfig, session: Session): void {
  const disk = `${volumeDir}/${name}.qcow2`;
  if (existsSync(disk))
    throw new CliError(
      "REFUSED",
      `${disk} already exists, and ${name} would start from it instead of ${image === undefined ? "the installer" : "the image"}`,
      {
        remedy: "Choose another name, or move that file away.",
      },
    );
  if (!isSharedPath(disk))
    session.note(
      `The disk ${disk} will be local, so ${name} cannot fail over. To change that, put volume_dir on shared storage.`,
    );
  if (image === undefined) return;
  if (!isSharedPath(image)) session.note(`${image} is not on shared storage: copy it to that path on every host.`);
  session.note(`The disk depends on ${image}: never change or remove it.`);
}

/** Policy can be written without a fleet or its agent, so only a refusal counts. */
async function checkName(guest: NewGuest, options: NewOptions, session: Session): Promise<void> {
  try {
    await refuseKeptDisks(guest, fleetAccess(await connect(options, session)));
  } catch (error) {
    if (error instanceof AgentError && error.code === "REFUSED") asOwnError(error);
  }
}

async function checkHosts(name: string, options: NewOptions, session: Session): Promise<void> {
  const guest = { name, fleet: fleetAccess(await connect(options, session)) };
  const { bridge, iso } = options;
  const warnings = [
    ...(bridge === undefined ? [] : await requireOnHosts({ kind: "bridge", name: bridge }, guest)),
    ...(iso === undefined ? [] : await requireOnHosts({ kind: "file", name: resolve(iso) }, guest)),
  ];
  for (const warning of warnings) session.note(warning, "yellow");
}

/** Warns if the guest's network is inactive. Debian installs the network `default` without starting it. */
async function noteInactiveNetwork(guest: NewGuest, options: SignOptions, session: Session) {
  const { name, network } = guest;
  if (network === undefined) return;
  const client = await connect(options, session);
  if ((await client.snapshot()).policy.promises.some((each) => each.kind === "network" && each.name === network))
    return;
  const { items, asSeenBy } = await client.list("networks");
  if (!items.some((each) => each.name === network && each.state === "active"))
    session.note(
      `warning: network ${network} is not active on ${asSeenBy}; ${name} starts only where it is.`,
      "yellow",
    );
}
