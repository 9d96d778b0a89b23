/** Commands that wait for their confirmation while other steps change the fleet. */
import { isDeepStrictEqual } from "node:util";
import { filesOf, type Model } from "../oracle/model.ts";
import type { Question } from "../site/question.ts";
import { revertSnapshot } from "./disk-steps.ts";
import { deleteWithDisks } from "./guest-steps.ts";
import { restoreLast } from "./restore-steps.ts";
import { type Context, isPromised, lineOf, onShare, type Situation, type StepKind } from "./step.ts";

interface OpenQuestion extends Question {
  readonly kind: StepKind;
  readonly asked: Context;
  readonly subject: ReturnType<typeof subjectOf>;
}

const openQuestions = new WeakMap<Model, OpenQuestion>();

function subjectOf({ model, guest: name, snapshot }: Situation) {
  const guest = model.guests.get(name) ?? model.deleted.get(name);
  return { guest, files: filesOf(guest).toSorted(), snapshot: guest?.snapshots.get(snapshot) };
}

function asking(kind: StepKind): StepKind {
  const line = kind.line.replace(" --yes", "");
  return {
    line: `ask ${line}`,
    handlesData: true,
    weight: 6,
    isOffered: onShare,
    applies: (at) =>
      at.model.isCalm &&
      !openQuestions.has(at.model) &&
      isPromised(at) &&
      at.model.guest(at.guest).host !== undefined &&
      [kind.applies?.(at), kind.isSensible?.(at), !kind.mustRefuse?.(at)].every((holds) => holds !== false),
    ...(kind.mayRefuse && { mayRefuse: kind.mayRefuse }),
    async procedure(at) {
      const words = `${lineOf({ kind: { ...kind, line }, values: at })} ${kind.more?.(at) ?? ""}`.trim();
      const question = await at.site.ask(at.terminal, words);
      const asked = { ...at, plan: question.shown.output };
      if (question.shown.code !== 0) return question.shown;
      kind.checkPlan?.(asked);
      openQuestions.set(at.model, { ...question, kind, asked, subject: subjectOf(at) });
      return question.shown;
    },
  };
}

/** The command may be refused. Otherwise it must do what its plan has said, to the guest that the plan was about. */
async function answer({ model, report }: Context) {
  const question = openQuestions.get(model) as OpenQuestion;
  const { kind, asked, subject } = question;
  openQuestions.delete(model);
  const [now, exit] = [subjectOf(asked), await question.confirm()];
  if (exit.code !== 0 || (kind === deleteWithDisks && now.guest === undefined)) return exit;
  const hasOtherDisks = kind === deleteWithDisks && !isDeepStrictEqual(now.files, subject.files);
  const change = [
    now.guest !== subject.guest && `${asked.guest} is another guest`,
    now.snapshot !== subject.snapshot && `${asked.snapshot} is another snapshot`,
    hasOtherDisks && `${asked.guest} has other disks`,
  ].find(Boolean);
  if (change) report("confirmation", `the answer was accepted, although ${change} by now`);
  kind.effect?.(asked);
  return exit;
}

export const questionSteps: readonly StepKind[] = [
  asking(deleteWithDisks),
  asking(restoreLast),
  asking(revertSnapshot),
  {
    line: "answer",
    weight: 3,
    isRecovery: true,
    applies({ model }) {
      const name = openQuestions.get(model)?.asked.guest;
      return name !== undefined && model.isCalm && !model.withoutBackups && !model.guests.get(name)?.isUnpromised;
    },
    // A command that has ended with its host has no output.
    mayRefuse: /^/,
    procedure: answer,
  },
];
