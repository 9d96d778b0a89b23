/** Crosses commands, their points of interruption and faults. */
import { commands } from "./commands.ts";
import { type Fault, type FaultName, faults } from "./faults.ts";
import { pointName } from "./gate.ts";
import { judge } from "./judge.ts";
import { type Rehearsal, rehearse } from "./rehearse.ts";
import { type Case, Round, type Trial } from "./round.ts";
import { Site } from "./site.ts";

export interface Result {
  /** The options of `npm run interruptions` that replay the case. */
  readonly options: string;
  /** `continued`: the data was kept, and the command that status named has led to a legal result. */
  readonly outcome: "done" | "undone" | "continued" | "wrong";
  readonly hasWaited: boolean;
  readonly evidence: string;
}

/** Several checks of a command read every guest, so larger fleets take longer per case. */
const casesPerFleetMax = 30;

export function withGuests<Item>(items: readonly Item[]): (Item & { readonly guest: string })[] {
  return items.map((item, index) => ({ ...item, guest: `g${101 + index}` }));
}

export async function rehearseAll(selected = commands): Promise<(Rehearsal | Error)[]> {
  const subjects = withGuests(selected.map((command) => ({ command })));
  await using site = await Site.start(subjects, {});
  return await rehearse(site, subjects);
}

/** Yields the results of one fleet at a time. */
export async function* interruptAll(rehearsals: readonly Rehearsal[], name: FaultName, points = /./) {
  const fault: Fault = faults[name];
  const all = rehearsals
    .flatMap((rehearsal) => rehearsal.points.map((point) => ({ ...rehearsal, point })))
    .filter(({ point, command }) => points.test(pointName(point)) && (fault.appliesAt?.(point, command.name) ?? true));
  const fleets = Math.ceil(all.length / casesPerFleetMax);
  for (const batch of Map.groupBy(all, (_, index) => index % fleets).values()) {
    const cases = withGuests(batch);
    await using site = await Site.start(cases, fault);
    yield await interrupt(site, cases, name);
  }
}

export async function interrupt(site: Site, cases: readonly Case[], name: FaultName): Promise<Result[]> {
  const fault: Fault = faults[name];
  const round = new Round(site, cases);
  try {
    await round.begin(fault.isRemote ?? false);
    await fault.strike(round);
    round.release();
    await site.fleet.calm([]);
    await judge(round, fault);
  } catch (error) {
    for (const { problems } of round.open) problems.push(`the round has failed: ${error}`);
  }
  return round.trials.map((trial) => resultOf(site, trial, name));
}

function resultOf(site: Site, trial: Trial, fault: FaultName): Result {
  const { guest, command, point, struckAt, problems, job, exit, hasWaited = false } = trial;
  const ending = !trial.wasRestarted && (job?.state === "done" || job?.state === "undone") ? job.state : "continued";
  return {
    options: `--command ${command.name} --fault ${fault} --point ${pointName(point)}`,
    outcome: problems.length > 0 ? "wrong" : ending,
    hasWaited,
    evidence: [
      ...problems,
      `${guest}, struck at ${struckAt && pointName(struckAt)}: job ${job?.id} is ${job?.state} on ${job?.host}. ${job?.reason ?? ""}`,
      `exit ${exit?.code}: ${exit?.output.trim().split("\n").slice(-2).join(" ")}`,
      ...(problems.length > 0 ? [site.fleet.keepLogs()] : []),
    ].join("\n"),
  };
}

export function failuresOf(results: readonly Result[]): string[] {
  return results.flatMap(({ outcome, options, evidence }) =>
    outcome === "wrong" ? `npm run interruptions -- ${options}\n${evidence.replace(/^/gm, "    ")}` : [],
  );
}

export function summaryOf(results: readonly Result[]): string {
  const counts = ["done", "undone", "continued", "wrong"].map(
    (name) => `${results.filter(({ outcome }) => outcome === name).length} ${name}`,
  );
  const waited = results.filter(({ hasWaited }) => hasWaited).length;
  return `${results.length} cases: ${counts.join(", ")}; ${waited} waited for the repair`;
}
