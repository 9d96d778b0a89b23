/** Compares what interrupted jobs have left with their legal results. */
import type { Observation } from "../../differential/observe.ts";
import type { Fault } from "./faults.ts";
import { differences, observe, policiesOf } from "./observe.ts";
import { asksForRestart, hasEnded, mark, type Round, type Trial } from "./round.ts";
import type { Site } from "./site.ts";

/** Adds what is wrong to each trial's `problems`. */
export async function judge(round: Round, fault: Fault): Promise<void> {
  const { site } = round;
  await round.eventually((trial) => !hasEnded(trial) && !asksForRestart(trial) && "the job has not ended");
  await round.each(async (trial) => {
    trial.wasRestarted = asksForRestart(trial);
    if (trial.wasRestarted) for (const verb of ["stop --yes", "start"]) await site.berth(`${verb} ${trial.guest}`);
  });
  await round.eventually((trial) => !hasEnded(trial) && "the job has not ended");
  await round.eventually(({ exit }) => exit === undefined && "the command has outlived its job");
  await round.each(async (trial) => {
    const { guest, command, job, exit } = trial;
    if (exit?.code === "crashed") throw new Error("the command has crashed");
    if (job?.state !== "done" && (fault.isHarmless || exit?.code === 0)) throw new Error("the job must complete");
    if (command.isStopped && site.processes.of(guest).length > 0) throw new Error("the stopped guest has started");
    if (job?.state === "failed") await followAdvice(site, trial);
    if (command.isStopped) await site.berth(`start ${guest} --no-wait`);
  });
  const testOf = ({ trace }: Trial) => `berth-test-${trace.id?.slice(0, 8)}`;
  await round.eventually((trial) => site.processes.of(testOf(trial)).length > 0 && "the tested backup still runs");
  let policies = await policiesOf(site);
  const refresh = async () => {
    policies = await policiesOf(site);
  };
  const check = async (trial: Trial) => {
    const { state } = await site.locate(trial.guest);
    if (state === "shutoff") return `the guest is off: ${await site.berth(`explain ${trial.guest}`)}`;
    return mismatch(trial, await observe(site, trial, policies));
  };
  await round.eventually(check, { refresh, withinMs: 30_000 });
  const strays = site.files().filter((file) => !/g\d{3}/.test(file));
  const isOf = (file: string, { trace }: Trial) => file.includes(String(trace.id).slice(0, 8));
  for (const file of strays)
    (round.trials.find((trial) => isOf(file, trial)) ?? round.trials[0])?.problems.push(`a job has left ${file}`);
  for (const { guest, command, process, problems, wasRestarted } of round.trials) {
    if ([guest, `${guest}c`].some((name) => site.processes.overlaps.has(name))) problems.push("it ran on two hosts");
    const mayRestart = fault.endsGuests || wasRestarted || command.stops || command.isStopped || process === "";
    if (!mayRestart && site.processes.of(guest).join() !== process) problems.push("the guest was restarted");
  }
}

/** Runs the command that status names for a job that could be neither completed nor undone. */
async function followAdvice(site: Site, { guest }: Trial): Promise<void> {
  const [status] = (await site.agent(site.fleet.host("h3")).status()).items;
  const lines = status?.findings?.find(({ code }) => code === "JOB_FAILED")?.lines ?? [];
  const [, advice] = /`berth ([^`]+)`/.exec(lines.find((line) => line.includes(guest)) ?? "") ?? [];
  if (advice === undefined) throw new Error(`status names no command: ${lines.join("\n")}`);
  await site.berth(`${advice} --yes`);
}

/** The guest must be in the state that its job reports. After an operator's command, either state is legal. */
function mismatch(trial: Trial, found: Observation): string | false {
  const results = (["done", "undone"] as const).filter((result) => [result, "failed"].includes(trial.job?.state ?? ""));
  // A job that changes only backups stores no intent, so it is undone after a fault even if it has had its effect.
  const { "last backup": achieved } = trial.done;
  const effect = achieved !== undefined && found["last backup"] === achieved && { "last backup": achieved };
  const lists = results.map((result) => [
    ...differences(found, { ...trial[result], ...effect }),
    ...(found.mark === undefined || legalMarks(trial, result).includes(Number(found.mark))
      ? []
      : [`the block that the guest wrote during the job holds ${found.mark}`]),
  ]);
  return lists.every(({ length }) => length > 0) && lists.map((list) => list.join("\n")).join("\nor else:\n");
}

/** Only a revert or a restore may discard a write, and only one that came before it had ended. */
function legalMarks({ command, isMarked, point }: Trial, result: "done" | "undone"): number[] {
  if (!isMarked) return [0];
  if (result === "done" && command.name.startsWith("restore"))
    return point.step === "policy" ? [mark] : point.step === "start" ? [0, mark] : [0];
  if (result === "undone" || !command.name.includes("revert") || point.moment === "after") return [mark];
  return point.moment === "during" ? [0, mark] : [0];
}
