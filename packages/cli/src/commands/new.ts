import { existsSync } from "node:fs";
import { addressHolders, checkLinks, newGuestNotes } from "@berth/agent/commands/new/new-guest-checks";
import { avoidKeptDisks } from "@berth/agent/commands/shared/remote-guest";
import { newGuestPolicy } from "@berth/agent/converge/new-guest-policy";
import type { NewGuest } from "@berth/agent/converge/new-guest-schema";
import { withFollowedPolicy } from "@berth/host-policy/rollout/followed-policy";
import { AgentError } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import type { Command } from "commander";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";
import { addPlanOption } from "../guests/change-options.ts";
import { creationTags } from "../guests/creation-tags.ts";
import { asOwnError, fleetAccess } from "../guests/fleet-access.ts";
import { noteSentence } from "../guests/follow-job.ts";
import { addGuestOptions, type GuestOptions, readNewGuest } from "../guests/guest-options.ts";
import { localLinkFacts } from "../guests/local-inspection.ts";
import { runJob } from "../guests/run-job.ts";
import { wantsData } from "../output/outcomes.ts";
import { addSignOptions, type SignOptions } from "../policy/sign.ts";

type NewOptions = GuestOptions & SignOptions & { readonly push?: true; readonly ifAbsent?: true };

export function define(command: Command, session: Session): void {
  addGuestOptions(command)
    .argument("<guest>", "its name")
    .option("--pool <name>", "create its disk in this pool, as a copy of the image")
    .option("--push", "add it to the fleet's policy, and wait (default: only print its policy)")
    .option("--if-absent", "with --push: change nothing if the fleet has a guest of this name");
  addPlanOption(addSignOptions(command)).action((name: string, options: NewOptions) => create(name, options, session));
}

async function create(name: string, options: NewOptions, session: Session): Promise<void> {
  const guest = await readNewGuest(name, options, session).catch(asOwnError);
  const { config } = await readDaemonConfig(options, session);
  if (options.push !== true) return print(guest, config, options, session).catch(asOwnError);
  await runJob({ kind: "new", definition: guest, if_absent: options.ifAbsent }, options, session);
}

/** Makes those checks of the command that need no fleet. */
async function print(guest: NewGuest, config: BerthConfig, options: NewOptions, session: Session): Promise<void> {
  if (options.ifAbsent) throw new CliError("USAGE", "--if-absent needs --push");
  if (options.pool !== undefined)
    throw new CliError("USAGE", "--pool needs --push, because only a job creates a volume");
  const { refuseConflicts } = await import("@berth/agent/jobs/policy-edits/guest-conflicts");
  const { loadPolicy } = await import("@berth/host-policy/policy-load");
  if (wantsData(options)) throw new CliError("USAGE", "--output needs --push: without it, the output is policy");
  const followed = withFollowedPolicy(config);
  const load = existsSync(followed.policyPath) ? await loadPolicy({ files: [], config: followed }) : undefined;
  const promised = [...(load?.promises ?? []), ...(load?.guarded ?? [])].filter((each) => each.kind === "guest");
  const warnings = await checkLinks(guest, addressHolders(promised), async (link) => {
    const facts = await localLinkFacts(link, config);
    return new Map(facts && [["this host", facts]]);
  });
  if (load !== undefined) await refuseConflicts(guest, load, config);
  refuseLocalDisk(guest, config);
  await checkName(guest, options, session);
  for (const sentence of [...warnings, ...newGuestNotes(guest, config)]) noteSentence(sentence, session);
  session.data(newGuestPolicy({ ...guest, tags: await creationTags(guest.name, config.stateDir) }));
}

/** An agent checks that on every host, but there may be none. */
function refuseLocalDisk({ name, image, pool }: NewGuest, { volumeDir }: BerthConfig): void {
  const disk = `${volumeDir}/${name}.qcow2`;
  if (pool !== undefined || !existsSync(disk)) return;
  const instead = image === undefined ? "the installer" : "the image";
  throw new CliError("REFUSED", `${disk} already exists, and ${name} would start from it instead of ${instead}`, {
    remedy: "Choose another name, or move that file away.",
  });
}

/** Policy can be written without a fleet or its agent, so only a refusal counts. */
async function checkName(guest: NewGuest, options: NewOptions, session: Session): Promise<void> {
  try {
    await avoidKeptDisks(guest, undefined, fleetAccess(await connect(options, session)));
  } catch (error) {
    if (error instanceof AgentError && error.code === "REFUSED") throw error;
  }
}
