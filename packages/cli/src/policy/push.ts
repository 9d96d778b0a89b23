import { dirname } from "node:path";
import { withCommandEdits } from "@berth/host-policy/rollout/command-edits";
import { newestDocument } from "@berth/host-policy/rollout/policy-history";
import { earlierPolicy, withdrawalOf } from "@berth/host-policy/rollout/policy-push";
import { requireTrialHost } from "@berth/host-policy/rollout/sign-request";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import { reasonOf } from "@berth/runtime/agent-error";
import { CliError } from "../core/cli-error.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import { requesterName } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import { stateDirOf } from "../membership/fleet-options.ts";
import { noteDiagnostics } from "./findings.ts";
import { lostUpdates, noteUndone, policyChanges } from "./lost-updates.ts";
import { warnOfMissingDisks } from "./missing-disks.ts";
import { loadAndPack } from "./pack.ts";
import { readBase, sourceOf, writeBase } from "./policy-base.ts";
import { promiseFindings } from "./promise-findings.ts";
import { showPush } from "./push-preview.ts";
import { withSettledDisks } from "./settled-disks.ts";
import { findSigner, type Invocation, reportPush, type SignOptions, sign } from "./sign.ts";

export interface PushOptions extends SignOptions {
  readonly first?: string;
  readonly rest?: true;
  readonly force?: true;
}

export async function push(path: string | undefined, options: PushOptions, session: Session): Promise<void> {
  if (options.rest !== true) return pushFiles(path, { act: "policy push", options }, session);
  if (path !== undefined)
    throw new CliError("USAGE", "--rest takes no path: it deploys the policy that was pushed last");
  const newest = newestDocument(await stateDirOf(options, session));
  if (newest === undefined) throw new CliError("NOT_FOUND", "no policy is waiting on a canary host (--first)");
  const invocation = { act: "policy push", options } as const;
  if (newest.first === undefined) return unchanged(newest, invocation, session);
  await findSigner(options, session);
  await sign(invocation, { ...newest, first: undefined, rest: true }, session);
}

export async function pushFiles(
  path: string | undefined,
  invocation: Invocation & { readonly options: PushOptions },
  session: Session,
): Promise<void> {
  const { act, options } = invocation;
  const { config, ...host } = await readDaemonConfig(options, session);
  const { stateDir } = config;
  await requireHost(options.first, stateDir);
  const { content, entry, load, requireSame } = await loadAndPack(path, options, session);
  // These findings depend on the host, so each host decides for itself whether it refuses the policy.
  await noteDiagnostics(await promiseFindings(load, { ...host, config }), load.sources, session);
  const newest = newestDocument(stateDir);
  const found = readBase(dirname(entry));
  const base = found?.fleet === newest?.fleet ? found : undefined;
  const moveBase = (document: PolicyDocument) => {
    try {
      if (base !== undefined && options.dryRun !== true) writeBase(dirname(entry), { ...document, copy: base.copy });
    } catch (error) {
      session.note(`warning: the next push of these files may count as outdated: ${reasonOf(error)}`, "yellow");
    }
  };
  if (newest?.digest === content.digest && newest.first === options.first) {
    moveBase(newest);
    return unchanged(newest, invocation, session);
  }
  await findSigner(options, session);
  await requireSame(stateDir);
  const source = sourceOf(base, options.operator ?? requesterName(session));
  const lost = await lostUpdates(content, base && { ...base, source }, newest, config);
  const undone = lost && (await withSettledDisks(lost.undone, options, session));
  if (undone !== undefined && options.dryRun !== true) noteUndone(undone, session);
  if (lost !== undefined && options.force !== true) {
    if (options.dryRun !== true)
      throw new CliError("REFUSED", lost.why, {
        remedy:
          "Make your change in the newest policy, with `berth policy edit` or `berth policy pull DIR`. --force pushes regardless.",
      });
    session.note(`warning: ${lost.why}. The push needs --force.`, "yellow");
  }
  await warnOfMissingDisks([...load.promises, ...load.guarded], options, session);
  const wanted = { ...content, first: options.first, undone };
  if (base === undefined || newest === undefined) return sign(invocation, wanted, session);
  const marked = await withCommandEdits(content, newest, await policyChanges(newest, content, config), {
    command: act === "policy edit" ? act : undefined,
    source,
    parent: newest.number,
  });
  await sign(invocation, { ...wanted, ...marked, after: newest.signature }, session, moveBase);
}

export async function rollBack(options: SignOptions & { readonly to?: number }, session: Session): Promise<void> {
  const { config } = await readDaemonConfig(options, session);
  const { stateDir } = config;
  const { number, entry, bundle, digest } = earlierPolicy(stateDir, options.to);
  await findSigner(options, session);
  session.note(number === 0 ? "Rolling back to each host's own files." : `Rolling back to policy ${number}.`);
  const content = { entry, bundle, digest };
  const withdrawal = withdrawalOf(stateDir, content);
  if (withdrawal !== undefined) {
    const { by, at, number: successor } = withdrawal;
    session.note(
      `That policy was withdrawn by ${by} at ${at}, with policy ${successor}. \`--to NUMBER\` chooses another.`,
    );
  }
  // A rollback must work even if the newest policy cannot be evaluated.
  await policyChanges(newestDocument(stateDir) ?? content, content, config).then(
    async (undone) => noteUndone(await withSettledDisks(undone, options, session), session),
    (error: unknown) => session.note(`What this undoes is unknown: ${reasonOf(error)}`),
  );
  await sign({ act: "policy rollback", options }, { ...content, isWithdrawn: withdrawal !== undefined }, session);
}

async function unchanged(document: PolicyDocument, invocation: Invocation, session: Session): Promise<void> {
  if (invocation.options.dryRun === true) return showPush(document, invocation.options, session);
  await reportPush(document, "unchanged", invocation, session);
}

async function requireHost(host: string | undefined, stateDir: string): Promise<void> {
  if (host === undefined) return;
  const { openFleetHome } = await import("@berth/fleet/membership/fleet-home");
  requireTrialHost(host, openFleetHome(stateDir).members);
}
