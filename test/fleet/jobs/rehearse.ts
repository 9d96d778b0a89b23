/** Runs commands without a fault, to learn their points of interruption and their two legal results. */
import type { Observation } from "../../differential/observe.ts";
import { until } from "../../support/until.ts";
import type { Command } from "./commands.ts";
import type { Point } from "./gate.ts";
import { differences, observe, policiesOf } from "./observe.ts";
import { forEach, type Site, type Subject, timeoutMs } from "./site.ts";

/** A stopped guest is observed while it runs, before its stop and after a start, which also shows that it can start. */
export interface Rehearsal {
  readonly command: Command;
  readonly points: readonly Point[];
  readonly undone: Observation;
  readonly done: Observation;
}

export async function rehearse(site: Site, subjects: readonly Subject[]): Promise<(Rehearsal | Error)[]> {
  return forEach(subjects, (subject) =>
    rehearseOne(site, subject).catch(
      (cause) =>
        new Error(
          `${subject.command.name} (${subject.guest}) fails without a fault: ${cause}\n${site.fleet.keepLogs()}`,
        ),
    ),
  );
}

async function rehearseOne(site: Site, subject: Subject): Promise<Rehearsal> {
  const { guest, command } = subject;
  const undone = await observe(site, subject, await policiesOf(site));
  if (command.isStopped) await site.berth(`stop ${guest} --yes`);
  const trace = site.gate.trace(guest, undefined);
  await site.berth(await site.lineOf(subject));
  if (command.isStopped) await site.berth(`start ${guest}`);
  let done = undone;
  const missing = () => differences(done, { ...done, ...command.achieves }).join("\n");
  const isAchieved = async () => {
    const earlier = done;
    done = await observe(site, subject, await policiesOf(site));
    return missing() === "" && differences(done, earlier).length === 0;
  };
  await until("the command has its effect", isAchieved, timeoutMs / 2, 500, missing);
  if (trace.points.length === 0) throw new Error("its job has reported no step");
  const points = trace.points.flatMap((point): Point[] =>
    point.moment === "before" ? [point, { ...point, moment: "racing" }] : [point],
  );
  return { command, points, undone, done };
}
