import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { newGuestPolicy } from "@berth/agent/converge/new-guest-policy";
import type { NewGuest } from "@berth/agent/converge/new-guest-schema";
import { withFollowedPolicy } from "@berth/agent/policy/rollout/followed-policy";
import { isSharedPath } from "@berth/agent/policy/shared-path";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import type { Command } from "commander";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";
import { creationTags } from "../guests/creation-tags.ts";
import { addGuestOptions, type GuestOptions, noteNextSteps, readNewGuest } from "../guests/guest-options.ts";
import { requireOnHosts } from "../guests/remote-guest.ts";
import { wantsData } from "../output/outcomes.ts";
import { addSignOptions, type SignOptions } from "../policy/sign.ts";

type NewOptions = GuestOptions & SignOptions & { readonly push?: true };

export function define(command: Command, session: Session): void {
  addGuestOptions(command)
    .argument("<guest>", "its name")

    .option("--push", "add it to the fleet's policy, and wait");
  addSignOptions(command).action((name: string, options: NewOptions) => create(name, options, session));
}

async function create(name: string, options: NewOptions, session: Session): Promise<void> {
  const described = await readNewGuest(name, options, session);
  const { config } = await readDaemonConfig(options, session);
  const guest = { ...described, tags: await creationTags(name, config.stateDir) };
  const announce = async () => {
    checkStorage(guest, config, session);
    if (options.push === true) await checkHosts(name, options, session);
    noteNextSteps(guest, options, session);
  };
  const { pushGuest, refuseConflicts } = await import("../guests/push-guest.ts");
  const { loadPolicy } = await import("@berth/agent/policy/policy-load");
  if (options.push === true) return pushGuest(guest, { config, options, announce }, session);
  if (wantsData(options)) throw new CliError("USAGE", "--output needs --push: without it, the output is policy");
  const followed = withFollowedPolicy(config);
  if (existsSync(followed.policyPath))
    refuseConflicts(guest, await loadPolicy({ files: [], config: followed }), config);
  await announce();
  session.data(newGuestPolicy(guest));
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

async function checkHosts(name: string, options: NewOptions, session: Session): Promise<void> {
  const guest = { name, client: await connect(options, session) };
  if (options.bridge !== undefined) await requireOnHosts({ kind: "bridge", name: options.bridge }, guest, session);
  if (options.iso !== undefined) await requireOnHosts({ kind: "file", name: resolve(options.iso) }, guest, session);
}
