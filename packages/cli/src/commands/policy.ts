import { existsSync, mkdtempSync, renameSync, rmSync, statSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import type { PolicyContent } from "@berth/agent/policy/rollout/policy-bundle";
import type { HostRollout } from "@berth/agent/policy/rollout/rollout-states";
import { formatCount } from "@berth/model";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import { type Command, Option } from "commander";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addConfirmOption } from "../core/confirm.ts";
import { exitCodes } from "../core/exit-code.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import { requesterName } from "../core/operation.ts";
import { addOutputOptions, outputChoice } from "../core/options.ts";
import { parsePeriod } from "../core/period.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { type Progress, waitUntil } from "../core/wait-until.ts";
import { addFleetOptions, type FleetOptions, stateDirOf } from "../membership/fleet-options.ts";
import type { ListView } from "../output/list-view.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { refuseErrors } from "../policy/findings.ts";
import { confirmPush, type PreviewOptions, showPush } from "../policy/push-preview.ts";

export interface SignOptions extends PreviewOptions, OutcomeOptions {
  readonly dryRun?: true;
  readonly wait?: true;
  readonly timeout: string;
  readonly operator?: string;
}

interface PushOptions extends SignOptions {
  readonly first?: string;
  readonly rest?: true;
}

export function define(command: Command, session: Session): void {
  addSignOptions(command.command("push").argument("[path]", "a policy file, or a directory that contains promises.cf"))
    .summary("deploy a policy to every host of the fleet")
    .description("Deploys a policy to every host of the fleet. Without a path, it deploys this host's policy file.")
    .option("--first <host>", "deploy to this host only, as a canary")
    .addOption(new Option("--rest", "deploy the canary policy to all remaining hosts").conflicts("first"))
    .addHelpText("after", pushHelp)
    .action((path: string | undefined, options: PushOptions) => push(path, options, session));
  addFleetOptions(addOutputOptions(command.command("status")))
    .summary("show which policy each host follows")
    .description("Shows which pushed policy each host follows, and why a host does not follow the newest.")
    .option("--detailed-exitcode", "exit 2 while a host does not follow the newest one")
    .action((options: StatusOptions) => status(options, session));
  addFleetOptions(
    addOutcomeOption(command.command("pull").argument("<directory>", "a directory that does not exist yet")),
  )
    .summary("copy the newest pushed policy into a directory")
    .description("Copies the newest pushed policy into a directory.")
    .action((directory: string, options: FleetOptions & OutcomeOptions) => pull(resolve(directory), options, session));
  addSignOptions(command.command("rollback"))
    .summary("roll back to an earlier policy")
    .description("Deploys an earlier policy to every host again, under a new number.")
    .addOption(
      new Option("--to <number>", "policy number; 0: each host's own files (default: the previous policy)").argParser(
        number,
      ),
    )
    .action((options: SignOptions & { readonly to?: number }) => rollBack(options, session));
}

type StatusOptions = FleetOptions & OutputChoice & { readonly detailedExitcode?: true };

export function addSignOptions(command: Command): Command {
  return addFleetOptions(addOutcomeOption(addConfirmOption(command)))
    .option("-n, --dry-run", "only list what would stop, move or be deleted")
    .option("--wait", "return once every reachable host follows it")
    .option("--timeout <period>", "how long --wait waits", "2m")
    .option("--operator <name>", "operator name for the audit trail (default: the current user)");
}

function number(text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new CliError("USAGE", `--to: "${text}" is not a policy number`);
}

async function push(path: string | undefined, options: PushOptions, session: Session): Promise<void> {
  if (options.rest === true) {
    if (path !== undefined)
      throw new CliError("USAGE", "--rest takes no path: it deploys the policy that was pushed last");
    return pushRest(options, session);
  }
  const stateDir = await stateDirOf(options, session);
  await requireHost(options.first, stateDir);
  const { content, requireSame } = await loadAndPack(path, options, session);
  const { newestDocument } = await import("@berth/agent/policy/rollout/policy-history");
  const newest = newestDocument(stateDir);
  const invocation = { act: "policy push", options } as const;
  if (newest?.digest === content.digest && newest.first === options.first)
    return unchanged(newest, invocation, session);
  await requirePusher(stateDir);
  await requireSame(stateDir);
  await sign(invocation, { ...content, first: options.first }, session);
}

async function pull(directory: string, options: FleetOptions & OutcomeOptions, session: Session): Promise<void> {
  const { newestDocument } = await import("@berth/agent/policy/rollout/policy-history");
  const { unpackPolicy } = await import("@berth/agent/policy/rollout/policy-bundle");
  const newest = newestDocument(await stateDirOf(options, session));
  if (newest === undefined || newest.entry === null)
    throw new CliError("NOT_FOUND", "no pushed policy is in force: each host reads its own files");
  if (existsSync(directory))
    throw new CliError("REFUSED", `${directory} already exists`, { remedy: "Name a new directory." });
  // Use a temporary directory: unpacking removes leftovers next to its target, which may be the operator's files.
  const work = mkdtempSync(`${directory}-`);
  try {
    await unpackPolicy({ ...newest, entry: newest.entry }, join(work, "files"));
    renameSync(join(work, "files"), directory);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  session.note(`Policy ${newest.number} is in ${join(directory, newest.entry)}.`);
  const details = { number: newest.number, digest: newest.digest };
  await printOutcomes([{ act: "policy pull", target: directory, outcome: "done", details }], options, session);
}

async function pushRest(options: PushOptions, session: Session): Promise<void> {
  const { newestDocument } = await import("@berth/agent/policy/rollout/policy-history");
  const stateDir = await stateDirOf(options, session);
  const newest = newestDocument(stateDir);
  if (newest === undefined) throw new CliError("NOT_FOUND", "no policy is waiting on a canary host (--first)");
  const invocation = { act: "policy push", options } as const;
  if (newest.first === undefined) return unchanged(newest, invocation, session);
  await requirePusher(stateDir);
  await sign(
    invocation,
    { entry: newest.entry, bundle: newest.bundle, digest: newest.digest, number: newest.number },
    session,
  );
}

async function rollBack(options: SignOptions & { readonly to?: number }, session: Session): Promise<void> {
  const { earlierPolicy, withdrawalOf } = await import("@berth/agent/policy/rollout/policy-push");
  const stateDir = await stateDirOf(options, session);
  const { number: before, entry, bundle, digest } = earlierPolicy(stateDir, options.to);
  await requirePusher(stateDir);
  session.note(before === 0 ? "Rolling back to each host's own files." : `Rolling back to policy ${before}.`);
  const content = { entry, bundle, digest };
  const withdrawal = withdrawalOf(stateDir, content);
  if (withdrawal !== undefined) {
    const { by, at, number: successor } = withdrawal;
    session.note(
      `That policy was withdrawn by ${by} at ${at}, with policy ${successor}. \`--to NUMBER\` chooses another.`,
    );
  }
  await sign({ act: "policy rollback", options }, { ...content, isWithdrawn: withdrawal !== undefined }, session);
}

async function requirePusher(stateDir: string): Promise<void> {
  (await import("@berth/agent/policy/rollout/policy-push")).requirePusher(stateDir);
}

async function unchanged(document: PolicyDocument, invocation: Invocation, session: Session): Promise<void> {
  if (invocation.options.dryRun === true) return showPush(document, invocation.options, session);
  await reportPush(document, "unchanged", invocation, session);
}

interface Invocation {
  readonly act: "policy push" | "policy rollback";
  readonly options: SignOptions;
}

interface Push extends PolicyContent {
  readonly first?: string | undefined;
  /** @default the next policy number */
  readonly number?: number;
  readonly isWithdrawn?: boolean;
  /** The policy that this push extends. The push is refused unless that policy is still the newest. */
  readonly extending?: { readonly signature: string | undefined };
}

export async function sign(invocation: Invocation, wanted: Push, session: Session): Promise<void> {
  const { options, act } = invocation;
  if (options.dryRun === true) return showPush(wanted, options, session);
  const stateDir = await stateDirOf(options, session);
  const [{ pushPolicy }, { newestDocument }, { appendAudit }] = await Promise.all([
    import("@berth/agent/policy/rollout/policy-push"),
    import("@berth/agent/policy/rollout/policy-history"),
    import("@berth/agent/membership/audit-trail"),
  ]);
  const previewed = (wanted.extending ?? newestDocument(stateDir))?.signature;
  const isUnconditional = session.terminal.prompter === undefined && wanted.extending === undefined;
  await confirmPush(wanted, options, session);
  const by = options.operator ?? requesterName(session);
  const document = await pushPolicy(stateDir, { by, nowMs: session.terminal.nowMs() }, (newest) => {
    if (isUnconditional || newest?.signature === previewed) return wanted;
    throw new CliError("REFUSED", `policy ${newest?.number} was pushed in the meantime: nothing was done`, {
      remedy: "Check `berth policy status`, and repeat the command if it still applies.",
    });
  });
  const { at, number: signed, digest } = document;
  appendAudit(stateDir, { at, operator: by, act: `${act} ${signed}`, reason: `digest ${digest.slice(0, 16)}` });
  await reportPush(document, "asked", invocation, session);
}

async function reportPush(
  document: PolicyDocument,
  outcome: "asked" | "unchanged",
  { act, options }: Invocation,
  session: Session,
): Promise<void> {
  const { number: signed, digest, first = null, from } = document;
  const audience = first === null ? "every host" : `${first} only`;
  session.note(
    outcome === "unchanged"
      ? `That is already policy ${signed}, for ${audience}.`
      : `Policy ${signed} is signed, for ${audience}. Each host validates it before following it: see \`berth policy status\`.`,
  );
  if (options.wait === true) await waitForHosts(document, options, session);
  const details = { number: signed, digest, first };
  const done = options.wait === true && outcome === "asked" ? "done" : outcome;
  await printOutcomes([{ act, target: `policy/${signed}`, outcome: done, details }], options, session, from);
}

/** @throws CliError POLICY_INVALID if a host rejects the policy, NOT_DONE_YET */
async function waitForHosts(
  { number: signed, first }: PolicyDocument,
  options: SignOptions,
  session: Session,
): Promise<void> {
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const poll = async (): Promise<Progress> => {
    const { rows, newest } = await statesOf(options, session);
    const isSeen =
      newest !== undefined && (newest.number > signed || (newest.number === signed && newest.first === first));
    if (!isSeen) return { done: false, left: "the agent has not received it yet" };
    const refused = rows.find(({ state }) => state === "refused");
    if (refused !== undefined) {
      throw new CliError("POLICY_INVALID", `${refused.host} does not follow policy ${signed}: ${refused.reason}`, {
        remedy: "`berth policy rollback` returns all hosts to the previous policy.",
      });
    }
    const behind = rows.filter(({ state }) => state === "behind").map(({ host }) => host);
    return behind.length === 0 ? { done: true } : { done: false, left: `not yet followed by ${behind.join(", ")}` };
  };
  await waitUntil({ poll, timeoutSeconds, what: "the rollout" }, session);
  session.note(`Policy ${signed} is in force on every reachable host that it was pushed to.`);
}

/** @throws CliError POLICY_INVALID, NO_POLICY */
export async function loadAndPack(path: string | undefined, options: PushOptions, session: Session) {
  const { config } = await readDaemonConfig(options, session);
  const named = resolve(path ?? config.policyPath);
  const kind = statSync(named, { throwIfNoEntry: false });
  const isDirectory = kind?.isDirectory() === true;
  const entry = isDirectory ? join(named, "promises.cf") : named;
  if (statSync(entry, { throwIfNoEntry: false })?.isFile() !== true) {
    throw new CliError("NO_POLICY", `policy file ${entry} does not exist`, {
      remedy: "Specify a policy file, or a directory that contains promises.cf.",
    });
  }
  const [{ loadPolicy }, { PolicyMemo }, { filesBelow, packPolicy }, { requireSameUnpacked }] = await Promise.all([
    import("@berth/agent/policy/policy-load"),
    import("@berth/agent/policy/policy-memo"),
    import("@berth/agent/policy/rollout/policy-bundle"),
    import("@berth/agent/policy/rollout/unpacked-check"),
  ]);
  const memo = new PolicyMemo();
  const load = await loadPolicy({ files: [entry], config: { ...config, policyPath: entry } }, memo);
  await refuseErrors(load.diagnostics, load.sources, session);
  const read = memo.paths.filter((file) => statSync(file, { throwIfNoEntry: false })?.isFile() === true);
  const content = packPolicy(entry, isDirectory ? [...filesBelow(named), ...read] : read);
  session.note(`${basename(entry)}: ${formatCount(load.promises.length, "promise")} here.`);
  const requireSame = (stateDir: string) => requireSameUnpacked(content, { entry, load }, { ...config, stateDir });
  return { content, requireSame };
}

async function requireHost(host: string | undefined, stateDir: string): Promise<void> {
  if (host === undefined) return;
  const { openFleetHome } = await import("@berth/agent/membership/fleet-home");
  const { members, fleet } = openFleetHome(stateDir).members;
  const guestHosts = members
    .filter(({ hypervisor, role }) => hypervisor && role !== "observer")
    .map(({ hostId }) => hostId);
  if (guestHosts.includes(host)) return;
  throw new CliError("NOT_FOUND", `fleet ${fleet} has no host "${host}" that runs guests`, {
    unknown: { word: host, known: guestHosts },
  });
}

const rolloutView: ListView<HostRollout> = {
  kind: "PolicyRolloutList",
  columns: [
    { title: "NAME", cell: ({ host }) => host },
    { title: "POLICY", cell: ({ number: followed }) => (followed === null ? "-" : String(followed)) },
    { title: "STATE", cell: ({ state }) => stateLabels[state] },
    { title: "WHY", cell: ({ reason }) => reason ?? "" },
  ],
  name: ({ host }) => `host/${host}`,
  json: ({ host, number: followed, state, reason = null }) => ({ name: host, policy: followed, state, reason }),
};

const stateLabels: Readonly<Record<HostRollout["state"], string>> = {
  current: "followed",
  behind: "on its way",
  refused: "refused",
  waits: "waits",
  unheard: "unknown",
  "too-old": "own files",
  own: "own files",
  keeps: "kept only",
};

async function status(options: StatusOptions, session: Session): Promise<void> {
  const { rows, newest, self } = await statesOf(options, session);
  const extra = { newest: newest ?? null };
  await session.list(rolloutView, rows, outputChoice(options), { asSeenBy: self, extra });
  session.note(newest === undefined ? "No policy was ever pushed: each host reads its own files." : newestText(newest));
  const isBehind = rows.some(({ state }) => state !== "current" && state !== "keeps");
  if (options.detailedExitcode === true && newest !== undefined && isBehind) session.exitCode = exitCodes.changes;
}

type Newest = Omit<PolicyDocument, "bundle" | "signature">;

function newestText({ number: newest, by, at, from, first, entry }: Newest): string {
  const what = entry === null ? "each host's own files" : entry;
  const rest = first === undefined ? "" : `, on ${first} first; \`berth policy push --rest\` deploys it to all`;
  return `Newest: policy ${newest} (${what}), pushed by ${by} on ${from} at ${at}${rest}.`;
}

async function statesOf(
  options: FleetOptions,
  session: Session,
): Promise<{ readonly rows: readonly HostRollout[]; readonly newest: Newest | undefined; readonly self: string }> {
  const { rolloutStates } = await import("@berth/agent/policy/rollout/rollout-states");
  const { self, members, peers, rollout } = await (await connect(options, session)).snapshot();
  if (rollout === undefined) {
    throw new CliError("NOT_FOUND", `the agent of ${self} is an older release that does not support pushed policy`, {
      remedy: "Restart it: systemctl restart berth-agent",
    });
  }
  return { rows: rolloutStates({ self, members: members.members, peers, rollout }), newest: rollout.newest, self };
}

const pushHelp = `
Run it on a host with the fleet key. A file is sent with the files that it reads in and below its directory; a directory
is sent whole. Each host's own policy files are left unchanged, and apply again after \`berth policy rollback --to 0\`.
In a terminal it first lists what would stop, move or be deleted, and asks for confirmation. Scripts are not prompted.
  berth policy push site.cf --dry-run             only that list
  berth policy push site.cf --first h2 --wait     try it on one host
  berth policy push --rest --wait                 then on all
`;
