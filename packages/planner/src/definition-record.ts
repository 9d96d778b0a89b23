/**
 * Computes the record of a definition after a convergence run, so that the next run finds both policy and definition
 * unchanged and skips the comparison. This also absorbs whatever the hypervisor rewrites, drops or adds.
 */
import { editDefinition, parseXml, writeXml } from "@berth/domain-xml";
import { type AppliedDefinition, type RunningDefinition, withheldChange } from "./applied-definition.ts";
import type { PromisePlan } from "./plan-types.ts";
import type { Step } from "./step.ts";

export interface ExecutedItem {
  readonly item: PromisePlan;
  readonly done: ReadonlySet<Step["kind"]>;
  readonly known: AppliedDefinition | undefined;
  /** The persistent definition before the convergence run; `now` is the definition after it. */
  readonly before: string | undefined;
  readonly now: string;
  /** The hypervisor's ID of the guest's run at planning time: -1 if it has none, `undefined` if the guest was off. */
  readonly run: number | undefined;
  /** Live changes that were attempted and rejected or not yet complete, with the reason. */
  readonly asked: Readonly<Record<string, string>>;
}

/** Steps that start or end a run of a guest or network. */
const endsRun: ReadonlySet<Step["kind"]> = new Set([
  "start-domain",
  "shutdown-domain",
  "destroy-domain",
  "start-network",
  "stop-network",
]);

/** Returns the new record, or `undefined` if it is unchanged or nothing was compared. */
export function appliedAfter(executed: ExecutedItem): AppliedDefinition | undefined {
  const { item, known, now } = executed;
  const stated = item.inForce;
  if (stated === undefined) return undefined;
  const running = runningAfter(executed);
  const isSame = known?.stated === stated && known.applied === now;
  if (isSame && JSON.stringify(known.running) === JSON.stringify(running)) return undefined;
  return { stated, applied: now, ...(running === undefined ? {} : { running }) };
}

/** Returns the definition with which the guest runs, if it differs from the persistent definition. */
function runningAfter({ item, done, known, before, now, run, asked }: ExecutedItem): RunningDefinition | undefined {
  if (run === undefined || before === undefined || [...done].some((kind) => endsRun.has(kind))) return undefined;
  const earlier = known?.running?.run === run ? known.running : undefined;
  const isDefined = done.has("define-domain") || done.has("define-network");
  if (earlier === undefined && !isDefined && Object.keys(asked).length === 0) return undefined;
  const others = isDefined || known === undefined ? undefined : ([known.applied, now] as const);
  // The running guest has every change in the definition.
  if (item.pending.length === 0 && Object.keys(asked).length === 0) return undefined;
  const wasInterrupted = known !== undefined && known.stated !== item.inForce && !isDefined;
  const start = wasInterrupted ? known.applied : before;
  const definition = earlier === undefined ? start : withExternalChanges(earlier.definition, others);
  const attempted = Object.entries(earlier?.tried ?? {}).filter(([, why]) => why !== withheldChange);
  return { run, definition, tried: { ...Object.fromEntries(attempted), ...asked } };
}

/** External changes must not count as pending. A snapshot, for example, also affects the running guest. */
function withExternalChanges(definition: string, change: readonly [string, string] | undefined): string {
  if (change === undefined || change[0] === change[1]) return definition;
  const [from, to, onto] = [...change, definition].map((xml) => parseXml(xml));
  if (from?.ok !== true || to?.ok !== true || onto?.ok !== true) return definition;
  const edit = editDefinition({ from: from.root, to: to.root, onto: onto.root, stated: undefined }, "changes");
  return edit.differences.length === 0 ? definition : writeXml(edit.definition);
}
