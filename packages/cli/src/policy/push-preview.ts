import type { WantedGuest } from "@berth/agent/status/views/push-capacity";
import type { PushEffect } from "@berth/agent/status/views/push-effects";
import type { PolicyContent } from "@berth/host-policy/rollout/policy-bundle";
import { ownFiles } from "@berth/host-policy/rollout/policy-bundle";
import { newestDocument, newestForAll } from "@berth/host-policy/rollout/policy-history";
import { reasonOf } from "@berth/runtime/agent-error";
import { connect } from "../core/agent-session.ts";
import { type ConfirmOptions, confirmOrProceed } from "../core/confirm.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";
import type { FleetOptions } from "../membership/fleet-options.ts";
import type { ListView } from "../output/list-view.ts";
import type { OutcomeOptions } from "../output/outcomes.ts";
import { type PreviewedChange, withSettledDisks } from "./settled-disks.ts";

export interface PreviewOptions extends FleetOptions, OutcomeOptions, ConfirmOptions {}

export interface Candidate extends PolicyContent {
  readonly first?: string | undefined;
  readonly isWithdrawn?: boolean;
  readonly undone?: readonly PreviewedChange[] | undefined;
  /** Set if a guest command has changed nothing else, and has described its effect itself. */
  readonly guests?: readonly WantedGuest[] | undefined;
}

const effectView: ListView<PushEffect> = {
  kind: "PolicyEffectList",
  columns: [
    { title: "NAME", cell: ({ kind, name }) => `${kind}/${name}` },
    { title: "HOST", cell: ({ host }) => host ?? "any" },
    { title: "EFFECT", cell: ({ effect }) => effect },
    { title: "WHY", cell: ({ reason }) => reason },
  ],
  name: ({ kind, name }) => `${kind}/${name}`,
  json: ({ kind, name, host, effect, reason }) => ({ name, kind, host, effect, reason }),
};

const ownFilesCaveat = "Other hosts' own files are not known here: they are assumed to equal this host's.";

export async function showPush(candidate: Candidate, options: PreviewOptions, session: Session): Promise<void> {
  const { effects: direct, warnings, self } = await preview(candidate, options, session);
  const undone = candidate.undone
    ?.filter(({ isKept }) => !isKept)
    .map(({ kind, name, text }): PushEffect => ({ kind, name, host: null, effect: "undo", reason: text }));
  const effects = [...direct, ...(undone ?? [])];
  if (effects.length > 0 || options.output !== "table") {
    await session.list(effectView, effects, { output: options.output, headers: true }, { asSeenBy: self });
  }
  if (effects.length === 0) session.note("Nothing would stop, move or be deleted. No running guest would change.");
  for (const warning of warnings) session.note(warning, "yellow");
  if (candidate.entry === null) session.note(ownFilesCaveat);
}

/** Asks for confirmation if the push affects guests or its effect is unknown. @throws CliError REFUSED */
export async function confirmPush(candidate: Candidate, options: PreviewOptions, session: Session): Promise<void> {
  if (session.terminal.prompter === undefined) return;
  // A push must remain possible while the agent is down, because the new policy may be the fix.
  const lines = await briefPreview(candidate, options, session).then(
    ({ effects, warnings }) => [
      ...effects.map(
        ({ kind, name, host, effect, reason }) => `${effect} ${kind} ${name} on ${host ?? "any host"}: ${reason}`,
      ),
      ...warnings,
    ],
    (error: unknown) => [`The effect on guests is unknown: ${reasonOf(error)}`],
  );
  if (candidate.entry === null) lines.push(ownFilesCaveat);
  if (lines.length > 0 || candidate.isWithdrawn === true) await confirmOrProceed(lines, options, session);
}

/** Spares a guest command the evaluation of two policies for every host. */
async function briefPreview(candidate: Candidate, options: PreviewOptions, session: Session) {
  const { warningsForGuests } = await import("@berth/agent/status/views/push-capacity");
  const warnings =
    candidate.guests && warningsForGuests(await (await connect(options, session)).books(), candidate.guests);
  if (warnings === undefined) return preview(candidate, options, session);
  return { effects: [], warnings: warnings.map((text) => `warning: ${text}.`) };
}

async function preview(candidate: Candidate, options: PreviewOptions, session: Session) {
  const [{ promiseChanges }, { evaluateForFleet }, { pushEffects }, { capacityWarnings }, { config }, client] =
    await Promise.all([
      import("@berth/host-policy/rollout/promise-changes"),
      import("@berth/agent/status/views/fleet-evaluation"),
      import("@berth/agent/status/views/push-effects"),
      import("@berth/agent/status/views/push-capacity"),
      readDaemonConfig(options, session),
      connect(options, session),
    ]);
  const [snapshot, books, { items: guests }] = await Promise.all([
    client.snapshot(),
    client.books(),
    client.list("guests"),
  ]);
  const { self, policy } = snapshot;
  const next = await evaluateForFleet(candidate, config, snapshot, books);
  // The policy in force may be the broken one that this push replaces.
  const evaluate = (content: PolicyContent) =>
    evaluateForFleet(content, config, snapshot, books).catch(() => undefined);
  const before = new Map(await evaluate(newestForAll(config.stateDir) ?? ownFiles));
  const newest = newestDocument(config.stateDir);
  const onCanary = newest?.first && (await evaluate(newest))?.get(newest.first);
  if (newest?.first && onCanary) before.set(newest.first, onCanary);
  const allOf = (hosts: typeof next) => [...hosts.values()].flatMap(({ promises }) => promises);
  const changes = await withSettledDisks(promiseChanges(allOf(before), allOf(next)), options, session);
  return {
    self,
    warnings: capacityWarnings(books, next).map((text) => `warning: ${text}.`),
    effects: pushEffects({
      self,
      before,
      first: candidate.first,
      next,
      current: policy.promises,
      guests,
      placement: books,
      kept: changes.filter(({ isKept }) => isKept),
    }),
  };
}
