/** `berth new --push`: appends a guest to the fleet's newest policy. */

import { realpathSync } from "node:fs";
import { basename } from "node:path";
import { newGuestPolicy, writtenPaths } from "@berth/agent/converge/new-guest-policy";
import type { NewGuest } from "@berth/agent/converge/new-guest-schema";
import type { PolicyLoad } from "@berth/agent/policy/policy-load-types";
import type { GuestPromise } from "@berth/model";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { changePolicy } from "../policy/change-policy.ts";
import type { SignOptions } from "../policy/sign.ts";

export function refuseConflicts(guest: NewGuest, load: PolicyLoad, config: BerthConfig): void {
  const guests = [...load.promises, ...load.guarded].filter((each) => each.kind === "guest");
  refusePromised(guest.name, guests);
  if (guest.image !== undefined) refuseWrittenImage(guest.image, guests, config);
}

/**
 * Refuses an image that another guest writes to. Those writes would corrupt the new disk, and the new guest's lock on
 * the image would keep the other guest from starting.
 */
function refuseWrittenImage(image: string, guests: readonly GuestPromise[], { volumeDir }: BerthConfig): void {
  const paths = [image, realpathSync(image)];
  const writer = guests.find(
    (other) =>
      other.state !== "down" &&
      other.state !== "delete" &&
      writtenPaths(other, volumeDir).some((path) => paths.includes(path)),
  );
  if (writer !== undefined)
    throw new CliError("REFUSED", `${image} is the disk of ${writer.name}, but an image must never change`, {
      remedy: `Use \`berth clone\`. Or stop ${writer.name}, copy its disk with \`qemu-img convert -O qcow2\`, and use the copy.`,
    });
}

export function refusePromised(name: string, guests: readonly GuestPromise[]): void {
  const other = guests.find((each) => each.name === name);
  if (other === undefined) return;
  const { file, line } = other.position;
  throw new CliError("REFUSED", `${name} is already promised, at ${basename(file)}:${line}`, {
    remedy: "Choose another name, or edit that promise.",
  });
}

/** @param announce called once the guest's name is known to be free; may throw */
export async function pushGuest(
  guest: NewGuest,
  { config, options, announce }: { config: BerthConfig; options: SignOptions; announce: () => Promise<void> },
  session: Session,
): Promise<void> {
  const after = await changePolicy(
    {
      command: `new ${guest.name}`,
      async edit(draft) {
        if (draft.load !== undefined) refuseConflicts(guest, draft.load, config);
        await refuseExisting(guest.name, options, session);
        return draft.append([guest.name], (appending) => newGuestPolicy(guest, appending));
      },
      announce,
    },
    options,
    session,
  );
  if (options.dryRun === true) return;

  await noteInactiveNetwork(guest, after, options, session);
}

export async function refuseExisting(name: string, options: SignOptions, session: Session): Promise<void> {
  const { items } = await (await connect(options, session)).list("guests");
  if (items.some((each) => each.name === name))
    throw new CliError("REFUSED", `the fleet already has a guest named ${name}`, { remedy: "Choose another name." });
}

/** Warns if the guest's network is inactive. Debian installs the network `default` without starting it. */
async function noteInactiveNetwork(guest: NewGuest, { promises }: PolicyLoad, options: SignOptions, session: Session) {
  const { name, network } = guest;
  if (network === undefined || promises.some((each) => each.kind === "network" && each.name === network)) return;
  const { items, asSeenBy } = await (await connect(options, session)).list("networks");
  if (!items.some((each) => each.name === network && each.state === "active"))
    session.note(
      `warning: network ${network} is not active on ${asSeenBy}; ${name} starts only where it is.`,
      "yellow",
    );
}
