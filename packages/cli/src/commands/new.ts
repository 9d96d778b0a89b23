import { existsSync } from "node:fs";
import { type NewGuest, newGuestPolicy } from "@berth/agent/converge/new-guest-policy";
import { withFollowedPolicy } from "@berth/agent/policy/rollout/followed-policy";
import { isSharedPath } from "@berth/agent/policy/shared-path";
import { defaultCloudUser } from "@berth/policy";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";
import { type GuestOptions, readNewGuest } from "../guests/guest-options.ts";
import { wantsData } from "../output/outcomes.ts";
import { addSignOptions, type SignOptions } from "../policy/sign.ts";

type NewOptions = GuestOptions & SignOptions & { readonly push?: true };

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "its name")
    .requiredOption("--image <file>", "cloud image, at this path on every host")
    .requiredOption("--ssh-key <file>", "public keys")
    .option("--memory <size>", "memory", "2G")
    .option("--cpus <count>", "virtual CPUs", "2")
    .option("--disk <size>", "disk size (default: 20G, or the image's)")
    .option("--network <name>", "virtual network", "default")
    .option("--host <class>", "hosts that may run it", "any")
    .option("--user <name>", "login, with sudo", defaultCloudUser)
    .option("--push", "add it to the fleet's policy, and wait");
  addSignOptions(command).action((name: string, options: NewOptions) => create(name, options, session));
}

async function create(name: string, options: NewOptions, session: Session): Promise<void> {
  const guest = readNewGuest(name, options);
  const { config } = await readDaemonConfig(options, session);
  const announce = () => checkStorage(guest, config, session);
  const { pushGuest, refuseConflicts } = await import("../guests/push-guest.ts");
  const { loadPolicy } = await import("@berth/agent/policy/policy-load");
  if (options.push === true) return pushGuest(guest, { config, options, announce }, session);
  if (wantsData(options)) throw new CliError("USAGE", "--output needs --push: without it, the output is policy");
  const followed = withFollowedPolicy(config);
  if (existsSync(followed.policyPath))
    refuseConflicts(guest, await loadPolicy({ files: [], config: followed }), config);
  announce();
  session.data(newGuestPolicy(guest));
}

function checkStorage({ name, image, user }: NewGuest, { volumeDir }: BerthConfig, session: Session): void {
  const disk = `${volumeDir}/${name}.qcow2`;
  if (existsSync(disk))
    throw new CliError("REFUSED", `${disk} already exists, and ${name} would start from it instead of the image`, {
      remedy: "Choose another name, or move that file away.",
    });
  if (!isSharedPath(disk))
    session.note(
      `The disk ${disk} will be local, so ${name} cannot fail over. To change that, put volume_dir on shared storage.`,
    );
  if (!isSharedPath(image)) session.note(`${image} is not on shared storage: copy it to that path on every host.`);
  session.note(`The disk depends on ${image}: never change or remove it. The login is ${user}.`);
}
