import { requireDeliverable, whyOutdated } from "@berth/agent/jobs/policy-edits/push-checks";
import { policyTokenPath } from "@berth/fleet/store/jobs-path";
import { newestDocument, readDocument } from "@berth/host-policy/rollout/policy-history";
import { requirePusher } from "@berth/host-policy/rollout/policy-push";
import { type SignRequest, signRequested } from "@berth/host-policy/rollout/sign-request";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import { AgentError } from "@berth/runtime/agent-error";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import type { Command } from "commander";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addConfirmOption } from "../core/confirm.ts";
import { requesterName } from "../core/operation.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import { addFleetOptions, stateDirOf } from "../membership/fleet-options.ts";
import { addOutcomeOption, type CommandOutcome, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { type Progress, waitUntil } from "../waiting/wait.ts";
import { type Candidate, confirmPush, type PreviewOptions, showPush } from "./push-preview.ts";
import { statesOf } from "./rollout-status.ts";

export interface SignOptions extends PreviewOptions, OutcomeOptions {
  readonly dryRun?: true;
  readonly wait?: true;
  readonly timeout: string;
  readonly operator?: string;
}

export function addSignOptions(command: Command): Command {
  return addFleetOptions(addOutcomeOption(addConfirmOption(command)))
    .option("-n, --dry-run", "only list what would stop, move, change or be deleted")
    .option("--wait", "return once every reachable host follows it")
    .option("--timeout <period>", "how long --wait waits", "2m")
    .option("--operator <name>", "operator name for the audit trail (default: the current user)");
}

export const firstEditNote =
  "If you keep policy files, they lack this change. Before your next push, fetch the policy: `berth policy pull DIR`.";

export interface Invocation {
  readonly act: "policy push" | "policy rollback" | "policy edit";
  readonly options: SignOptions;
}

type Push = Candidate & Pick<SignRequest, "rest" | "after">;

/**
 * Returns the host that will sign for this one, or undefined if this host has the fleet key.
 * @throws AgentError NOT_AUTHORISED
 */
export async function findSigner(options: SignOptions, session: Session): Promise<string | undefined> {
  try {
    requirePusher(await stateDirOf(options, session));
    return undefined;
  } catch (own) {
    if (!(own instanceof AgentError && own.condition === "FLEET_KEY_ABSENT")) throw own;
    const asked = connect(options, session).then((client) => client.signPolicy());
    const { signer } = await asked.catch((error: unknown) => {
      throw error instanceof AgentError && error.code === "NOT_AUTHORISED" ? error : own;
    });
    return signer;
  }
}

/** Waits until this host has the newest policy. */
export async function catchUp(options: SignOptions, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  const poll = async (): Promise<Progress> => {
    const left = whyOutdated(stateDir, await (await connect(options, session)).rollout());
    return left === undefined ? { done: true } : { done: false, left };
  };
  await waitUntil(
    { poll, timeoutSeconds: parsePeriod("--timeout", options.timeout), what: "fetching the newest policy" },
    session,
  );
}

/** @param onSigned called before the wait for the hosts, which may fail although the policy is signed */
export async function sign(
  invocation: Invocation,
  wanted: Push,
  session: Session,
  onSigned?: (document: PolicyDocument) => void,
): Promise<void> {
  const { options, act } = invocation;
  if (options.dryRun === true) return showPush(wanted, options, session);
  const stateDir = await stateDirOf(options, session);
  const signer = await findSigner(options, session);
  requireDeliverable(wanted, signer);
  const isRemote = signer !== undefined;
  // A script that pushes its own files replaces whatever is the newest, as it always has.
  const isUnconditional = session.terminal.prompter === undefined && !isRemote;
  const {
    entry,
    bundle,
    digest,
    first,
    rest,
    after = isUnconditional ? undefined : (newestDocument(stateDir)?.signature ?? ""),
  } = wanted;
  await confirmPush(wanted, options, session);
  const { operator = requesterName(session) } = options;
  const request = { version: 1, act, operator, entry, bundle, digest, first, rest, after } as const;
  const document = await (isRemote
    ? signRemotely(request, options, session)
    : signRequested(stateDir, request, session.terminal.nowMs()));
  const requireOwn = () => {
    if (after === undefined || readDocument(stateDir, document.number)?.digest === digest) return;
    throw new CliError("REFUSED", "another signer pushed a policy at the same moment, which has replaced this one", {
      remedy: "Check `berth policy log`, and repeat the command.",
    });
  };
  requireOwn();
  onSigned?.(document);
  await reportPush(document, "asked", invocation, session);
  requireOwn();
}

/** Waits until the signed policy has come back to this host, so that the next command builds on it. */
async function signRemotely(request: SignRequest, options: SignOptions, session: Session): Promise<PolicyDocument> {
  const stateDir = await stateDirOf(options, session);
  const token = readOrUndefined(policyTokenPath(stateDir));
  const { signer, number = 0 } = await (await connect(options, session)).signPolicy(request, token);
  const poll = async (): Promise<Progress> => {
    const document = readDocument(stateDir, number);
    return document !== undefined && document.first === request.first
      ? { done: true }
      : { done: false, left: `${signer} has signed policy ${number}, which has not arrived here` };
  };
  await waitUntil(
    { poll, timeoutSeconds: parsePeriod("--timeout", options.timeout), what: "the rollout", quiet: true },
    session,
  );
  return readDocument(stateDir, number) as PolicyDocument;
}

type Pushed = Pick<PolicyDocument, "number" | "digest" | "first" | "from">;

/** A rollout that takes longer than this is worth a note in a command that is about a guest. */
const usualRolloutMs = 5_000;

/** Waits for the push of a guest command, whose operator has no use for the policy's number. */
export async function followPush(document: Pushed, options: SignOptions, session: Session): Promise<void> {
  await waitForHosts(document, options, session, usualRolloutMs);
  await printPush(document, "done", { act: "policy push", options }, session);
}

export async function reportPush(
  document: Pushed,
  outcome: "asked" | "unchanged",
  { act, options }: Invocation,
  session: Session,
): Promise<void> {
  const { number: signed, first = null } = document;
  const audience = first === null ? "every host" : `${first} only`;
  session.note(
    outcome === "unchanged"
      ? `That is already policy ${signed}, for ${audience}.`
      : `Policy ${signed} is signed, for ${audience}. Each host validates it before following it: see \`berth policy status\`.`,
  );
  if (options.wait === true) {
    await waitForHosts(document, options, session);
    session.note(`Policy ${signed} is in force on every reachable host that it was pushed to.`);
  }
  const done = options.wait === true && outcome === "asked" ? "done" : outcome;
  await printPush(document, done, { act, options }, session);
}

function printPush(
  { number, digest, first, from }: Pushed,
  outcome: CommandOutcome["outcome"],
  { act, options }: Invocation,
  session: Session,
): Promise<void> {
  const details = { number, digest, first: first ?? null };
  return printOutcomes([{ act, target: `policy/${number}`, outcome, details }], options, session, from);
}

/** @throws CliError POLICY_INVALID if a host rejects the policy, NOT_DONE_YET */
async function waitForHosts(
  { number: signed, first }: Pick<PolicyDocument, "number" | "first">,
  options: SignOptions,
  session: Session,
  quietMs = 0,
): Promise<void> {
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const quietUntilMs = performance.now() + quietMs;
  const pending = (left: string): Progress => ({
    done: false,
    left,
    ...(performance.now() < quietUntilMs && { note: null }),
  });
  const poll = async (): Promise<Progress> => {
    // An agent that is loading thousands of guests can take longer to respond than a request usually may.
    const deadlineMs = 1_000 * Math.min(60, Math.max(5, timeoutSeconds));
    const { rows, newest } = await statesOf(options, session, { deadlineMs });
    const isSeen =
      newest !== undefined && (newest.number > signed || (newest.number === signed && newest.first === first));
    if (!isSeen) return pending(`waiting for this host's agent to receive policy ${signed}`);
    const refused = rows.find(({ state }) => state === "refused");
    if (refused !== undefined) {
      throw new CliError("POLICY_INVALID", `${refused.host} does not follow policy ${signed}: ${refused.reason}`, {
        remedy: "`berth policy rollback` returns all hosts to the previous policy.",
      });
    }
    const behind = rows.filter(({ state }) => state === "behind").map(({ host }) => host);
    return behind.length === 0
      ? { done: true }
      : pending(`waiting for ${behind.join(", ")} to follow policy ${signed}`);
  };
  const listedBy = await connect(options, session);
  await waitUntil({ poll, timeoutSeconds, what: "the rollout", isBrief: true, listedBy }, session);
}
