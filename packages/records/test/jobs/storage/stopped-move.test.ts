import { expect, test } from "vitest";
import { moveStoppedDisk, recoverStoppedMove, type StoppedMovePorts } from "../../../src/jobs/storage/volume-steps.ts";
import { outdatedCopy } from "../../../src/start/outdated-copy.ts";
import { immediately, run, type Task } from "../../../src/task.ts";
import { disk, movedDefinition } from "../../start/fixtures.ts";

function outcomeOf<Result>(task: Task<Result>): Result | "failed" {
  let result: Result | "failed" = "failed";
  run(task, (outcome) => {
    if (outcome.ok) result = outcome.value;
  });
  return result;
}

/**
 * The guest starts before the call number `startsAt`, and stops before the call number `stopsAt` or before the recovery.
 * The agent dies before the call number `diesAt`.
 */
function play(startsAt: number, diesAt: number, stopsAt?: number) {
  const guest = { defined: "old", runsOn: undefined as string | undefined, ranOn: undefined as string | undefined };
  let [calls, hasSwitched, hasVolume, isRecovering, isUnconfirmed] = [0, false, false, false, false];
  const port =
    <Argument, Result>(effect: (argument: Argument) => Result) =>
    (argument?: Argument) =>
      immediately(() => {
        if (!isRecovering && calls === startsAt) guest.runsOn = guest.ranOn = guest.defined;
        if (!isRecovering && calls === stopsAt) guest.runsOn = undefined;
        if (!isRecovering && calls++ === diesAt) throw new Error("killed");
        return effect(argument as Argument);
      });
  const ports: StoppedMovePorts = {
    copy: port(() => {
      hasVolume = true;
    }),
    requireOff: port(() => {
      if (guest.ranOn !== undefined) throw new Error("started");
    }),
    define: port((disk: "old" | "new") => {
      guest.defined = disk;
      isUnconfirmed ||= disk === "new";
    }),
    confirm: port(() => {
      isUnconfirmed = false;
    }),
    saveSwitch: port(() => {
      hasSwitched = true;
    }),
    record: port(() => {}),
    removeNewVolume: port(() => {
      hasVolume = false;
    }),
    usesNewVolume: port(() => ({
      now: guest.runsOn === undefined ? undefined : guest.runsOn === "new",
      next: guest.defined === "new",
    })),
    hasRun: () => guest.ranOn !== undefined,
    hasRunOnNewVolume: () => guest.ranOn === "new",
  };
  /** The disk that the start check admits. */
  const startsOn = () => {
    const copy = isUnconfirmed ? { place: "new", epoch: 1 } : undefined;
    const last = { epoch: guest.ranOn === undefined ? 1 : 2, disks: [disk(guest.ranOn ?? "old")] };
    return outdatedCopy(last, movedDefinition(guest.defined, "old", copy)) === undefined ? guest.defined : "none";
  };
  const hasMoved = outcomeOf(moveStoppedDisk(ports)) !== "failed";
  isRecovering = true;
  if (stopsAt !== undefined) guest.runsOn = undefined;
  const beforeRecovery = startsOn();
  const result = hasMoved ? "done" : outcomeOf(recoverStoppedMove(ports, hasSwitched));
  return { ...guest, result, hasVolume, isUnconfirmed, beforeRecovery, afterRecovery: startsOn() };
}

const points = [0, 1, 2, 3, 4, 5, 6, 7];

test("wherever a start and a crash fall, the next start uses the disk that the guest wrote last", () => {
  const results = new Set<string>();
  for (const startsAt of points)
    for (const diesAt of points) {
      const { result, defined, ranOn = defined, hasVolume } = play(startsAt, diesAt);
      results.add(result);
      expect({ startsAt, diesAt, defined, hasVolume }).toEqual({
        startsAt,
        diesAt,
        defined: ranOn,
        hasVolume: ranOn === "new",
      });
      expect(result).toBe(defined === "new" ? "done" : "undone");
    }
  expect(results.size).toBe(2);
});

test("a guest that starts and stops during the move next starts on the disk that it wrote, or stays off", () => {
  const unknown = new Set<number>();
  for (const startsAt of points)
    for (const stopsAt of points.slice(startsAt))
      for (const diesAt of points) {
        const { result, ranOn, defined, hasVolume, isUnconfirmed, ...starts } = play(startsAt, diesAt, stopsAt);
        const where = JSON.stringify({ startsAt, stopsAt, diesAt });
        if (ranOn !== undefined) expect([ranOn, "none"], where).toContain(starts.beforeRecovery);
        expect(starts.afterRecovery, where).toBe(result === "unknown" ? "none" : (ranOn ?? defined));
        expect(isUnconfirmed, where).toBe(result === "unknown");
        expect(hasVolume, where).toBe(result !== "undone");
        if (result === "unknown") unknown.add(startsAt);
      }
  // Only a start between the first check and the switch keeps the guest off.
  expect([...unknown]).toEqual([2]);
});
