import { expect, test } from "vitest";
import { moveStoppedDisk, recoverStoppedMove, type StoppedMovePorts } from "../../../src/jobs/storage/volume-steps.ts";
import { immediately, run, type Task } from "../../../src/task.ts";

function outcomeOf<Result>(task: Task<Result>): Result | "failed" {
  let result: Result | "failed" = "failed";
  run(task, (outcome) => {
    if (outcome.ok) result = outcome.value;
  });
  return result;
}

/** The guest starts before the call number `startsAt`, and the agent dies before the call number `diesAt`. */
function play(startsAt: number, diesAt: number, stopsAgain = false) {
  const guest = { defined: "old", runsOn: undefined as string | undefined, ranOn: undefined as string | undefined };
  let [calls, hasSwitched, hasVolume, isRecovering] = [0, false, false, false];
  const port =
    <Argument, Result>(effect: (argument: Argument) => Result) =>
    (argument?: Argument) =>
      immediately(() => {
        if (!isRecovering && calls === startsAt) guest.runsOn = guest.ranOn = guest.defined;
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
    define: port((disk: "old" | "new") => void Object.assign(guest, { defined: disk })),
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
  };
  const hasMoved = outcomeOf(moveStoppedDisk(ports)) !== "failed";
  isRecovering = true;
  if (stopsAgain) guest.runsOn = undefined;
  const result = hasMoved ? "done" : outcomeOf(recoverStoppedMove(ports, hasSwitched));
  return { ...guest, result, hasVolume };
}

const points = [0, 1, 2, 3, 4, 5, 6];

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

test("both disks are kept if the guest has run on one of them and stopped before the recovery", () => {
  for (const startsAt of [2, 3]) expect(play(startsAt, 6, true)).toMatchObject({ result: "unknown", hasVolume: true });
});
