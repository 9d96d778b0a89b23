import type { HostRollout } from "@berth/host-policy/rollout/rollout-states";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import { connect } from "../core/agent-session.ts";
import { exitCodes } from "../core/exit-code.ts";
import { outputChoice } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import type { FleetOptions } from "../membership/fleet-options.ts";
import type { ListView } from "../output/list-view.ts";

export type StatusOptions = FleetOptions & OutputChoice & { readonly detailedExitcode?: true };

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
  own: "own files",
  keeps: "kept only",
};

export async function status(options: StatusOptions, session: Session): Promise<void> {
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

export async function statesOf(
  options: FleetOptions,
  session: Session,
  limit: { readonly deadlineMs?: number } = {},
): Promise<{ readonly rows: readonly HostRollout[]; readonly newest: Newest | undefined; readonly self: string }> {
  const { rolloutStates } = await import("@berth/host-policy/rollout/rollout-states");
  const { self, members, peers, rollout } = await (await connect(options, session, limit)).rollout();
  return { rows: rolloutStates({ self, members: members.members, peers, rollout }), newest: rollout.newest, self };
}
