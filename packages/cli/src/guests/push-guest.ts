/** `berth new --push`: appends a guest to the fleet's newest policy. */

import { existsSync, realpathSync } from "node:fs";
import { basename, dirname } from "node:path";
import { type NewGuest, newGuestPolicy, writtenPaths } from "@berth/agent/converge/new-guest-policy";
import type { PolicyLoad } from "@berth/agent/policy/policy-load-types";
import { withCommandEdits } from "@berth/agent/policy/rollout/command-edits";
import { ownFiles, type PolicyContent, withAppended } from "@berth/agent/policy/rollout/policy-bundle";
import { newestDocument } from "@berth/agent/policy/rollout/policy-history";
import { promiseChanges } from "@berth/agent/policy/rollout/promise-changes";
import type { GuestPromise } from "@berth/model";
import { parsePolicy } from "@berth/policy";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { refuseErrors } from "../policy/findings.ts";
import { evaluatePolicy } from "../policy/lost-updates.ts";
import { loadAndPack } from "../policy/pack.ts";
import { catchUp, findSigner, refuseCanary, type SignOptions, sign } from "../policy/sign.ts";

export function refuseConflicts(guest: NewGuest, load: PolicyLoad, config: BerthConfig): void {
  const guests = [...load.promises, ...load.guarded].filter((each) => each.kind === "guest");
  refusePromised(guest.name, guests);
  refuseWrittenImage(guest.image, guests, config);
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
      remedy: `Stop ${writer.name}, copy its disk with \`qemu-img convert -O qcow2\`, and use the copy.`,
    });
}

function refusePromised(name: string, guests: readonly GuestPromise[]): void {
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
  { config, options, announce }: { config: BerthConfig; options: SignOptions; announce: () => void },
  session: Session,
): Promise<void> {
  await findSigner(options, session);
  await catchUp(options, session);
  const newest = newestDocument(config.stateDir);
  refuseCanary(newest);
  const base = newest !== undefined && newest.entry !== null ? newest : await ownPolicy(config, options, session);
  const evaluate = (content: PolicyContent) => evaluatePolicy(content, config);
  const before = base.entry === null ? undefined : await evaluate(base);
  if (before !== undefined) refuseConflicts(guest, before, config);
  const { items } = await (await connect(options, session)).list("guests");
  if (items.some(({ name }) => name === guest.name))
    throw new CliError("REFUSED", `the fleet already has a guest named ${guest.name}`, {
      remedy: "Choose another name.",
    });
  const content = await withAppended(base, newGuestPolicy(guest, before && { keepsMain: !hasSequence(before) }));
  const after = await evaluate(content);
  await refuseErrors(after.diagnostics, after.sources, session);
  requirePromised([...(before?.promises ?? []).map(({ name }) => name), guest.name], after);
  announce();
  // Wait for the rollout, so that the next push from any host extends this policy.
  const invocation = { act: "policy push", options: { ...options, wait: true } } as const;
  const marked = await withCommandEdits(
    content,
    base,
    promiseChanges(before?.promises ?? [], after.promises).filter(({ name }) => name === guest.name),
    `new ${guest.name}`,
  );
  await sign(invocation, { ...marked, after: newest?.signature ?? "" }, session);
  if (options.dryRun === true) return;

  await noteInactiveNetwork(guest, after, options, session);
  session.note(
    `Your own files lack ${guest.name}. Before your next push, fetch the policy: \`berth policy pull DIR\`.`,
  );
}

/** Warns if the guest's network is inactive. Debian installs the network `default` without starting it. */
async function noteInactiveNetwork(guest: NewGuest, { promises }: PolicyLoad, options: SignOptions, session: Session) {
  const { name, network } = guest;
  if (promises.some((each) => each.kind === "network" && each.name === network)) return;
  const { items, asSeenBy } = await (await connect(options, session)).list("networks");
  if (!items.some((each) => each.name === network && each.state === "active"))
    session.note(
      `warning: network ${network} is not active on ${asSeenBy}; ${name} starts only where it is.`,
      "yellow",
    );
}

async function ownPolicy(config: BerthConfig, options: SignOptions, session: Session): Promise<PolicyContent> {
  const { policyPath, stateDir } = config;
  if (!existsSync(policyPath)) {
    if ((await (await connect(options, session)).list("claims")).items.length === 0) return ownFiles;
    throw new CliError(
      "REFUSED",
      `the fleet's guests come from other hosts' own files, and ${policyPath} does not exist`,
      {
        remedy: "Push that policy first, from a host that has it.",
      },
    );
  }
  session.note(`No pushed policy is in force, so this host's ${policyPath} becomes the policy of every host.`);
  const path = basename(policyPath) === "promises.cf" ? dirname(policyPath) : policyPath;
  const { content, requireSame } = await loadAndPack(path, options, session);
  await requireSame(stateDir);
  return content;
}

function hasSequence({ sources }: PolicyLoad): boolean {
  return [...sources]
    .flatMap(([file, text]) => parsePolicy(text, file).ast.blocks)
    .some((block) => block.kind === "body" && block.attributes.some(({ name }) => name.text === "bundlesequence"));
}

function requirePromised(names: readonly string[], { promises }: PolicyLoad): void {
  const promised = new Set(promises.map(({ name }) => name));
  const lost = names.find((name) => !promised.has(name));
  if (lost !== undefined)
    throw new CliError("REFUSED", `with the new text appended, the fleet's policy would not promise ${lost}`, {
      remedy: "Run this without --push, and add the promise to the policy manually.",
    });
}
