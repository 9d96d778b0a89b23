import { Semaphore } from "@berth/runtime/process/semaphore";
import type { CallRequest, CallResponse, MovePlan } from "../migration/calls.ts";

/** Implemented by the agent itself and by its API client. */
export interface MovePort {
  move<Name extends "plan" | "start">(host: string, call: Name, body: CallRequest<Name>): Promise<CallResponse<Name>>;
}

/** A requested move. If `to` is absent, the guest's owner chooses the destination. */
export interface WantedMove {
  readonly guest: string;
  readonly from: string;
  readonly to?: string | undefined;
}

/** Limits concurrent planning requests, because each one queries libvirtd on two hosts. */
const concurrentPlansMax = 4;

/**
 * Asks each guest's owner how the guest would move, without changing anything.
 * @param all every move of the command, since capacity and placement rules depend on them together
 */
export function planMoves(
  port: MovePort,
  wanted: readonly WantedMove[],
  all: readonly Omit<WantedMove, "from">[] = wanted,
): Promise<MovePlan[]> {
  const among = all.filter(({ to }) => to === undefined).map(({ guest }) => guest);
  const alongside = all.flatMap(({ guest, to }) => (to === undefined ? [] : { guest, to }));
  const limiter = new Semaphore(concurrentPlansMax);
  return Promise.all(
    wanted.map(({ guest, from, to }) => limiter.run(() => port.move(from, "plan", { guest, to, among, alongside }))),
  );
}

export function bootPlan({ guest, from, to }: WantedMove, reason: string, remedy: string | null): MovePlan {
  return { guest, from, to: to ?? null, how: "boot", reason, remedy, memory_bytes: 0, disk_bytes: 0 };
}

/** Returns once the owners have accepted the moves. A guest planned for live migration is never restarted instead. */
export async function startMoves(
  port: MovePort,
  plans: readonly MovePlan[],
  terms: Omit<CallRequest<"start">, "moves">,
): Promise<void> {
  for (const [from, own] of Map.groupBy(plans, (plan) => plan.from)) {
    const moves = own.map(({ guest, to, how }) => ({
      guest,
      ...(to !== null && how !== "stay" && { to }),
      boots: how !== "live",
    }));
    await port.move(from, "start", { ...terms, moves });
  }
}
