/** The steps that change a guest's promise, and the wait between the two changes of a deletion. */
import type { HostId } from "@berth/claims";
import { rolloutStates } from "@berth/host-policy/rollout/rollout-states";
import { guestWord } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import type { FleetAccess } from "../../commands/fleet-access.ts";
import { definingHosts, guestHosts } from "../../commands/shared/remote-guest.ts";
import { refusal } from "../../operations/host-checks.ts";
import type { PushedPolicy } from "../../status/items/job-items.ts";
import { asPassing, type GuestJob } from "./job-schema.ts";
import type { JobTurn, StepHandler } from "./job-turn.ts";

export interface JobPusher {
  /** Returns a host that may push the job's edits. */
  choose(job: GuestJob): Promise<HostId>;
  /** Pushes the edit of the job's current step, unless that has happened already. */
  push(host: HostId, job: GuestJob): Promise<PushedPolicy>;
  /** Returns that push if it has happened. Otherwise it no longer will. */
  find(host: HostId, job: GuestJob): Promise<PushedPolicy | undefined>;
}

/** After this time the job counts as waiting, so that status shows it. */
const undefineLimitMs = 10 * 60_000;

export function policySteps(
  fleet: FleetAccess,
  pusher: JobPusher,
): Record<"policy" | "retire" | "undefine" | "forget", StepHandler> {
  const perform = async (turn: JobTurn) => {
    const host = await pusher.choose(turn.job);
    await turn.begin(host);
    turn.log(await pusher.push(host, turn.job));
  };
  return {
    policy: {
      async perform(turn) {
        const { edit, repeatsOn } = turn.step;
        if (edit !== undefined) await perform(turn);
        if (repeatsOn !== undefined) await askAgain(turn, repeatsOn, fleet);
      },
    },
    retire: {
      perform,
      async recover(turn) {
        const { job, guest, step } = turn;
        const pushed = await pusher.find(String(step.intent), job);
        if (pushed === undefined) return "undone";
        turn.log(pushed);
        if (job.waitsFor === undefined || !job.steps.some(({ kind }) => kind === "delete-disks")) return "done";
        const command = `berth delete ${guestWord(guest)} --disks`;
        return {
          kept: `${guest} ran on while its deletion was interrupted, so its disks are kept; \`${command}\` deletes them`,
        };
      },
    },
    undefine: {
      async perform(turn) {
        await turn.begin();
        await turn.until(undefineLimitMs, async () => {
          const isDeleted = await isPromisedAsDeleted(turn, fleet);
          const lost = (await guestHosts(fleet)).away.filter((host) => !turn.step.without?.includes(host));
          if (lost.length > 0)
            asPassing(`${turn.guest} may still be defined on ${lost.join(", ")}, which cannot be reached`);
          const hosts = await definingHosts(turn.guest, fleet).catch(asPassing);
          if (hosts.length > 0) return `${turn.guest} is still defined on ${hosts.join(", ")}`;
          return isDeleted ? awaitedPin(turn.guest, fleet) : "waiting for every host to follow the policy";
        });
      },
    },
    forget: {
      async perform(turn) {
        const away = turn.step.without ?? [];
        if (away.length === 0) await perform(turn);
        turn.log(
          away.length === 0
            ? `${turn.guest} is deleted.`
            : `${turn.guest} is deleted on every host but ${away.join(", ")}, so its promise stays as "delete". Repeat the command once all hosts are back.`,
        );
      },
    },
  };
}

async function askAgain(turn: JobTurn, host: HostId, fleet: FleetAccess): Promise<void> {
  const { guest, step } = turn;
  const response = await fleet.inspect(host, "retryLiveChanges", { guest }).catch((error: unknown) => {
    turn.log(`warning: ${guest} could not be asked again: ${reasonOf(error)}`);
  });
  if (response?.hasAny) turn.log(`The policy already has that change, so ${guest} is asked again.`);
  else if (response !== undefined && step.edit === undefined)
    throw refusal(
      `the promise of ${guest} never had that device`,
      `Detach it with virsh on ${host}, as it was attached.`,
    );
}

/** A removed host does not follow the policy, but keeps running the guests that are pinned to it. */
async function awaitedPin(guest: string, fleet: FleetAccess): Promise<string | undefined> {
  const [{ claims }, { up, away }] = await Promise.all([fleet.snapshot(), guestHosts(fleet)]);
  const { host, reason } = claims.guests.find((view) => view.guest === guest)?.mayRunOn ?? {};
  return host === undefined || reason !== "pin" || [...up, ...away].includes(host)
    ? undefined
    : `${host} may still run ${guest}; if that machine is off, run \`berth confirm-dead ${host}\``;
}

/** @throws AgentError REFUSED if a later policy has taken the deletion back */
async function isPromisedAsDeleted({ job, guest }: JobTurn, fleet: FleetAccess): Promise<boolean> {
  const { self, members, peers, rollout, policy } = await fleet.snapshot();
  const pushed = job.log.findLast((entry) => typeof entry !== "string")?.number ?? 0;
  if (rollout === undefined || (rollout.newest?.number ?? 0) < pushed) return false;
  const rows = rolloutStates({ self, members: members.members, peers, rollout });
  const isWanted = [...policy.promises, ...policy.guarded].some(
    ({ kind, name, state }) => kind === "guest" && name === guest && state !== "delete",
  );
  if (
    isWanted &&
    rows.some(({ host, state, number }) => host === self && state === "current" && (number ?? 0) > pushed)
  )
    throw refusal(`the policy promises ${guest} again, so its disks are kept`);
  return rows.every(({ state }) => state !== "behind" && state !== "refused");
}
