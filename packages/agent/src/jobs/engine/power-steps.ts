/** Keeps a guest off during a revert. The job uses an ordinary stop order. */
import { stoppedOf, stoppedText } from "@berth/fleet/membership/stops";
import { shutdownTimeoutOf } from "@berth/model";
import type { FleetAccess } from "../../commands/fleet-access.ts";
import { refusal } from "../../operations/host-checks.ts";
import { jobOperator } from "../../status/items/job-items.ts";
import { asPassing } from "./job-schema.ts";
import type { JobTurn, StepHandler } from "./job-turn.ts";

/** In addition to the time that the guest's own promise allows. */
const shutdownLimitMs = 3_600_000;

export function powerSteps(fleet: FleetAccess): Record<"stop" | "start", StepHandler> {
  /** A stop by an operator is neither replaced nor lifted, but returned. */
  const order = async (kind: "stop" | "start", { job, guest }: JobTurn) => {
    // Registers keep only the first 40 characters of the name.
    const mark = jobOperator(job);
    const stopped = stoppedOf(await fleet.snapshot(), guest);
    if (stopped !== undefined && !stopped.by.startsWith(mark)) return stopped;
    await fleet.operate({ command: { kind, guest, operator: `${mark} of ${job.operator}`.slice(0, 256) } });
    return undefined;
  };
  const lift = (turn: JobTurn) => order("start", turn).catch(asPassing);
  /** An agent that has stalled may order the stop after its successor has undone the step, so it lifts that itself. */
  const stop = async (turn: JobTurn) => {
    turn.check();
    await order("stop", turn);
    try {
      turn.check();
    } catch (error) {
      await lift(turn);
      throw error;
    }
  };
  const whyNotOff = async (guest: string) => {
    const copies = (await fleet.guests()).filter(({ name }) => name === guest);
    if (copies.some(({ stopped }) => stopped === undefined))
      throw refusal(`the stop of ${guest} ended before the guest had shut down`);
    const copy = copies.find(({ host, owner }) => (host ?? owner) !== null);
    return copy && `${guest} is ${copy.state} on ${copy.host ?? copy.owner}`;
  };
  const ownTimeoutMs = async (guest: string) => {
    const { promises } = (await fleet.snapshot()).policy;
    const promise = promises.filter((each) => each.kind === "guest").find(({ name }) => name === guest);
    return (promise && shutdownTimeoutOf(promise, undefined)) ?? 0;
  };
  return {
    stop: {
      async perform(turn) {
        const copies = turn.step.onlyIfOff ? (await fleet.guests()).filter(({ name }) => name === turn.guest) : [];
        const active = copies.find(({ state }) => state === "running" || state === "paused");
        if (active !== undefined)
          throw refusal(`${turn.guest} is ${active.state} on ${active.host}, so nothing was done`);
        const limitMs = shutdownLimitMs + (await ownTimeoutMs(turn.guest));
        await turn.begin();
        await stop(turn);
        await turn.until(limitMs, () => whyNotOff(turn.guest));
        turn.log(`${turn.guest} is off.`);
      },
      recover: (turn) => lift(turn).then(() => "undone"),
      undo: async (turn) => void (await lift(turn)),
    },
    start: {
      async perform(turn) {
        await turn.begin();
        const stopped = await lift(turn);
        turn.log(`${turn.guest} ${stopped ? `stays ${stoppedText(stopped)}` : "is no longer stopped"}.`);
      },
    },
  };
}
