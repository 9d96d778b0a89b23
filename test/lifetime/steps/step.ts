/** A step is one line, such as `h1 berth stop ant`, `h2 api stop ant` or `h1 do power-cut h3`. */
import type { Exit } from "../../support/fleet/client.ts";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { guestNames, hostNames, type Model, poolNames } from "../oracle/model.ts";
import type { Report } from "../oracle/oracle.ts";
import type { Site } from "../site/site.ts";

/** The values of each placeholder. A repeated value is drawn more often. */
export const placeholders = {
  guest: guestNames,
  clone: guestNames,
  host: hostNames,
  hostClass: ["any", "any", "any", "h1", "h2"],
  pool: poolNames,
  snapshot: ["one", "two"],
  target: ["vdb", "vdc"],
  cpus: ["1", "2"],
  moment: ["copying", "copied", "stopped"],
};

export type Values = Readonly<Record<keyof typeof placeholders, string>>;

export interface Situation extends Values {
  readonly model: Model;
  /** The host at which the operator works. */
  readonly terminal: string;
}

export interface Context extends Situation {
  readonly site: Site;
  /** The output of the dry run or, in the effect of a step without one, that of the command. */
  readonly plan: string;
  readonly report: Report;
  /** Adds something that must come true before the next step. */
  expect(what: string, holds: () => boolean | Promise<boolean>): void;
}

export interface StepKind {
  /** The words after `berth`, or a procedure's name. A final remark in parentheses stands for the result of `more`. */
  readonly line: string;
  readonly weight: number;
  /** A sequence draws the steps of some topics, those of `basic`, and all recoveries. @default the line's first word */
  readonly topic?: string;
  /** The step creates a guest from nothing, so every sequence needs some like it. */
  readonly createsGuests?: true;
  /** The step copies, switches or deletes data. */
  readonly handlesData?: true;
  /** Whether the fleet's storage and release have the step at all. @default always */
  isOffered?(model: Model): boolean;
  /** Whether the model can predict the result. A replay skips the step otherwise. @default always */
  applies?(situation: Situation): boolean;
  /** Whether an operator would expect success. A calm fleet must not refuse it then. @default always */
  isSensible?(situation: Situation): boolean;
  /** Whether the model has nothing that the command could rightly do. `checkPlan` reports it if it goes on. */
  mustRefuse?(situation: Situation): boolean;
  /** Matches the documented refusals that `isSensible` does not predict. */
  readonly mayRefuse?: RegExp;
  /** The step ends a condition, and so is also run at the end of a sequence. */
  readonly isRecovery?: true;
  readonly hasDryRun?: true;
  /** Returns the words that follow the line. They depend on the run, or would only clutter the sequence. */
  more?(situation: Situation & Pick<Context, "site">): string;
  /** Returns the command for `/v1/jobs`. */
  job?(situation: Situation): { readonly kind: string; readonly [field: string]: unknown };
  /** Returns the command for `/v1/operate`. */
  operation?(situation: Situation): { readonly kind: string; readonly [field: string]: unknown };
  /** Runs instead of a single command, and may return the exit of the command that decides. */
  procedure?(context: Context): Promise<Exit | undefined>;
  /** The commands that the procedure runs. */
  readonly uses?: readonly string[];
  /** Compares the output of the dry run with the model. */
  checkPlan?(context: Context): void;
  /** Changes the model once the step has succeeded. */
  effect?(context: Context): unknown;
}

export interface Step {
  readonly kind: StepKind;
  readonly terminal: string;
  readonly via: "berth" | "api" | "do";
  readonly values: Partial<Values>;
}

export function lineOf({ kind, values }: Pick<Step, "kind" | "values">): string {
  return kind.line.replace(/\{(\w+)\}/g, (_, name: keyof Values) => values[name] ?? "");
}

export function stepText(step: Step): string {
  return `${step.terminal} ${step.via} ${lineOf(step)}`;
}

/** Returns the names of the commands that a step runs, such as `snapshot create`. */
export function commandsOf({ line, procedure, uses = [] }: StepKind): readonly string[] {
  return procedure ? uses : (/^(?:(?:backup|snapshot|pool|policy|config|fleet|token|keys) )?\S+/.exec(line) ?? []);
}

/** Returns every step of a kind. */
export function stepsOf(kind: StepKind): Step[] {
  let choices: Partial<Values>[] = [{}];
  for (const [name, values] of Object.entries(placeholders))
    if (kind.line.includes(`{${name}}`))
      choices = choices.flatMap((chosen) => values.map((value) => ({ ...chosen, [name]: value })));
  const ways: Step["via"][] = kind.procedure ? ["do"] : kind.job || kind.operation ? ["berth", "api"] : ["berth"];
  return choices.flatMap((values) =>
    hostNames.flatMap((terminal) => ways.map((via) => ({ kind, terminal, via, values }))),
  );
}

export function situationOf({ values, terminal }: Step, model: Model): Situation {
  return { ...(values as Values), terminal, model };
}

export function applies(step: Step, model: Model): boolean {
  const isBusy = [step.values.guest, step.values.clone].some((name) => model.busy.has(name ?? ""));
  if (isBusy || step.kind.isOffered?.(model) === false || !model.availableHypervisors.includes(step.terminal))
    return false;
  return step.kind.applies?.(situationOf(step, model)) ?? true;
}

export function isSensible(step: Step, model: Model): boolean {
  return step.kind.isSensible?.(situationOf(step, model)) ?? true;
}

export function mustRefuse(step: Step, model: Model): boolean {
  return step.kind.mustRefuse?.(situationOf(step, model)) ?? false;
}

export const onShare = (model: Model) => model.hasShare;
export const hasIds = (model: Model) => !model.isPreviousRelease;
export const isFile = (image: string) => image.startsWith(nasPath);
export const isFree = (model: Model, name: string) =>
  ![model.guests, model.halfDeleted, model.held].some((set) => set.has(name));
export const isPromised = ({ model, guest }: Situation) => model.guests.has(guest) && !model.guest(guest).isUnpromised;
export const runs = (at: Situation) => isPromised(at) && at.model.guest(at.guest).isRunning;
export const isHeld = ({ model, guest }: Situation) => model.held.has(guest);
/** A disk without `--pool` goes to its sibling's pool. If that was removed, and there is no share, it would be local. */
export const hasPlaceForDisks = ({ model }: Situation) => model.hasShare || model.pools.size === poolNames.length;
