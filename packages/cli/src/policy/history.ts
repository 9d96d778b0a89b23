import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { commandEditsOf } from "@berth/host-policy/rollout/command-edits";
import type { PolicyContent } from "@berth/host-policy/rollout/policy-bundle";
import { changedFiles, ownFiles, unpackedMax, unpackPolicy } from "@berth/host-policy/rollout/policy-bundle";
import { readDocument, storedNumbers } from "@berth/host-policy/rollout/policy-history";
import type { PromiseChange } from "@berth/host-policy/rollout/promise-changes";
import { redact } from "@berth/model";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import { AgentError } from "@berth/runtime/agent-error";
import { CliError } from "../core/cli-error.ts";
import { abbreviateList } from "../core/confirm.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import { outputChoice } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { type FleetOptions, stateDirOf } from "../membership/fleet-options.ts";
import type { ListView } from "../output/list-view.ts";
import { wantsData } from "../output/outcomes.ts";
import { printableLines } from "../output/printable.ts";
import { policyChanges } from "./lost-updates.ts";
import { loadAndPack } from "./pack.ts";

type Options = FleetOptions & OutputChoice;

interface LogRow extends Pick<PolicyDocument, "number" | "at" | "by" | "from" | "digest"> {
  readonly first: string | null;
  readonly change: string;
}

const logView: ListView<LogRow> = {
  kind: "PolicyList",
  columns: [
    { title: "POLICY", cell: ({ number }) => String(number) },
    { title: "TIME", cell: ({ at }) => at },
    { title: "BY", cell: ({ by }) => by },
    { title: "SIGNER", cell: ({ from }) => from },
    { title: "DIGEST", cell: ({ digest }) => digest.slice(0, 16), wide: true },
    { title: "CHANGE", cell: ({ change, first }) => (first === null ? change : `${change}; on ${first} only`) },
  ],
  name: ({ number }) => `policy/${number}`,
  json: (row) => row,
};

export async function log(options: Options, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  const history = readHistory(stateDir);
  const rows: LogRow[] = [];
  for (const [index, document] of history.entries()) {
    const { number, at, by, from, digest, first = null } = document;
    rows.push({ number, at, by, from, digest, first, change: await changeText(document, history.slice(index + 1)) });
  }
  await session.list(logView, rows, outputChoice(options));
  if (rows.length === 0) session.note("No policy was ever pushed: each host reads its own files.");
}

/** Newest first. Opening the fleet's files tells a user without access from an empty history. */
function readHistory(stateDir: string): PolicyDocument[] {
  openFleetHome(stateDir);
  return storedNumbers(stateDir).flatMap((number) => readDocument(stateDir, number) ?? []);
}

async function changeText(document: PolicyDocument, earlier: readonly PolicyDocument[]): Promise<string> {
  if (document.entry === null) return "each host's own files";
  const same = earlier.find(({ digest }) => digest === document.digest);
  if (same !== undefined) return `back to policy ${same.number}`;
  const { command } = await commandEditsOf(document);
  return command === undefined
    ? abbreviateList(await changedFiles(earlier[0] ?? ownFiles, document), 3)
    : `berth ${command}`;
}

const changeView: ListView<PromiseChange> = {
  kind: "PolicyChangeList",
  columns: [],
  name: ({ kind, name }) => `${kind}/${name}`,
  json: ({ kind, name, part, text }) => ({ kind, name, part, text }),
};

type Compared = PolicyContent & { readonly number?: number };

export async function diff(named: readonly string[], options: Options, session: Session): Promise<void> {
  if (named.length > 2) throw new CliError("USAGE", "give at most two policies");
  const { config } = await readDaemonConfig(options, session);
  const history = readHistory(config.stateDir);
  const find = async (text: string): Promise<Compared> => {
    if (!/^\d+$/.test(text)) return (await loadAndPack(text, options, session)).content;
    const found = history.find(({ number }) => number === Number(text));
    if (found !== undefined) return found;
    throw new CliError("NOT_FOUND", `this host has no policy ${text}`, {
      remedy: "`berth policy log` lists the policies.",
    });
  };
  const [to = history[0], other] = await Promise.all(named.toReversed().map(find));
  if (to === undefined) throw new CliError("NOT_FOUND", "no policy was ever pushed to this fleet");
  const from = other ??
    history.find(({ number }) => number < (to.number ?? Number.POSITIVE_INFINITY)) ?? { ...ownFiles, number: 0 };
  if (wantsData(options)) return session.list(changeView, await policyChanges(from, to, config), outputChoice(options));
  const text = await unifiedDiff([from, to]);
  if (text === "") session.note("The files are the same.");
  session.data(
    printableLines(
      text
        .split("\n")
        .map((line) => redact(line))
        .join("\n"),
    ),
  );
}

async function unifiedDiff(policies: readonly Compared[]): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), "berth-diff-"));
  try {
    const names: string[] = [];
    for (const { entry, number, ...content } of policies) {
      const name = number === undefined ? (["a", "b"][names.length] ?? "") : `policy-${number}`;
      if (entry === null) mkdirSync(join(cwd, name), { recursive: true });
      else await unpackPolicy({ ...content, entry }, join(cwd, name));
      names.push(name);
    }
    const { status, stdout, stderr, error } = spawnSync("diff", ["-ruN", ...names], {
      cwd,
      encoding: "utf8",
      maxBuffer: 4 * unpackedMax,
    });
    if (status !== 0 && status !== 1)
      throw new AgentError("OPERATION_FAILED", `diff failed: ${error?.message ?? stderr}`);
    // The times are those of the temporary copies.
    return stdout.replace(/^((?:---|\+\+\+) .*)\t\d{4}-.*$/gm, "$1");
  } finally {
    rmSync(cwd, { recursive: true });
  }
}
