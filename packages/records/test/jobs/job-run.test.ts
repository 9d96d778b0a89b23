import { describe, expect, test } from "vitest";
import { compareJobs, isFinished, type Job, type StepKind, stepTraits } from "../../src/jobs/job.ts";
import { type Fault, hosts, JobFleet, jobOf } from "./job-fleet.ts";

const commands: Record<string, StepKind[]> = {
  new: ["new-disk", "policy"],
  "set with two disks": ["grow-disk", "grow-disk", "policy"],
  "attach of a new disk": ["create-disk", "policy"],
  "attach of an image": ["use-disk", "policy"],
  "set --pool": ["move-disk", "policy"],
  "pool repair": ["repair-replicas"],
  "pool verify": ["verify-replicas"],
  "backup create": ["back-up"],
  "backup verify": ["verify-backups"],
  restore: ["restore", "stop", "use-restored", "start", "policy"],
  "backup delete": ["delete-backups"],
  import: ["convert-ova", "policy", "await-promise", "stop", "policy"],
  "backup test": ["test-backup"],
  "restore --undo": ["check-former", "stop", "use-restored", "start", "policy"],
  "refresh of a spare copy": ["restore", "stop", "use-restored", "start", "policy", "delete-copy"],
  "restore of a deleted guest": ["restore", "policy", "use-restored", "stop", "policy"],
  rename: ["identify", "policy", "take-name", "stop", "policy"],
  detach: ["policy"],
  clone: ["clone", "policy"],
  "snapshot create": ["create-snapshot"],
  "snapshot delete": ["delete-snapshot"],
  "snapshot revert": ["revert-snapshot"],
  "snapshot revert with a stop": ["stop", "revert-snapshot", "start"],
  delete: ["retire", "undefine", "delete-volumes", "delete-disks", "forget"],
};
const faults: Fault[] = ["crash", "error", "stall", "cancel", "refusal"];

/** The successor continues without the first host. Then that host returns, and every host gets its turns. */
function play(
  steps: StepKind[],
  given: [number, Fault][],
  successor = "h2",
  recovery: JobFleet["recovery"] = "undone",
) {
  const fleet = new JobFleet();
  fleet.recovery = recovery;
  for (const [point, fault] of given) fleet.faults.set(point, fault);
  fleet.begin(jobOf(steps));
  fleet.unreachable.add("h1");
  fleet.resume(successor);
  fleet.unreachable.clear();
  for (const host of [...hosts, ...hosts, ...hosts]) {
    fleet.stalled.shift()?.();
    fleet.resume(host);
  }
  const copies = hosts.flatMap((host) => fleet.replica(host).get("a") ?? []);
  return { fleet, copies, job: copies.toSorted(compareJobs).at(-1) as Job };
}

function faultOf(steps: StepKind[], { fleet, copies, job }: ReturnType<typeof play>): string | undefined {
  if (copies.some(({ phase }) => phase !== job.phase) || !isFinished(job))
    return `it ends as ${copies.map(({ phase }) => phase)}`;
  if (job.phase === "failed" && job.failure?.isFinal !== true) return "it failed without a refusal";
  if ((job.failure === undefined) !== (job.phase === "done") || job.waitsFor) return "it gives a wrong reason";
  const completed = job.phase === "failed" ? job.at : job.phase === "done" ? steps.length : 0;
  const isWhole = steps.every((_, index) => (fleet.effects[index] ?? 0) === Number(index < completed));
  return isWhole ? fleet.violations[0] : `it is ${job.phase} with the effects ${fleet.effects}`;
}

test("the commands cover every kind of step", () => {
  expect(new Set(Object.values(commands).flat())).toEqual(new Set(Object.keys(stepTraits)));
});

describe.each(Object.entries(commands))("%s", (_name, steps) => {
  const { fleet: undisturbed, job } = play(steps, []);
  const singles = Array.from({ length: undisturbed.points }, (_, point) =>
    faults.map((fault): [number, Fault] => [point, fault]),
  ).flat();

  test("is complete or undone after any fault at any point, whichever host continues", () => {
    expect(job.phase).toBe("done");
    const phases = new Set<string>();
    for (const single of singles)
      for (const successor of hosts)
        for (const recovery of ["done", "undone"] as const) {
          const result = play(steps, [single], successor, recovery);
          phases.add(result.job.phase);
          const fault = faultOf(steps, result);
          if (fault !== undefined) expect.fail(`after ${single}, on ${successor}, with recovery ${recovery}: ${fault}`);
        }
    expect([...phases]).toEqual(expect.arrayContaining(["done", "undone"]));
  });

  test("is complete or undone if its recovery crashes at any point as well", { timeout: 120_000 }, () => {
    for (const first of singles.filter(([, fault]) => fault !== "refusal"))
      for (let point = first[0] + 1, end = play(steps, [first]).fleet.points; point < end; point += 1) {
        const fault = faultOf(steps, play(steps, [first, [point, "crash"]]));
        if (fault !== undefined) expect.fail(`after ${first} and a crash at ${point}: ${fault}`);
      }
  });
});

function everyResult(steps: StepKind[], fault: Fault, recovery?: JobFleet["recovery"]) {
  return Array.from({ length: play(steps, []).fleet.points }, (_, point) =>
    play(steps, [[point, fault]], "h2", recovery),
  );
}

test("a revert that can be neither finished nor undone keeps its guest stopped, and says why", () => {
  const failed = everyResult(["stop", "revert-snapshot", "start"], "crash", { kept: "run this" }).findLast(
    ({ job }) => job.phase === "failed",
  );
  expect(failed?.job.failure?.message).toBe("run this");
  expect(failed?.fleet.effects).toEqual([1, 0.5]);
});

test.each([
  ["cancel", "the command was canceled"],
  ["refusal", "refusal"],
] as const)("a complete copy is removed after a %s of its policy", (fault, message) => {
  const undone = everyResult(["clone", "policy"], fault).findLast(({ job }) => job.phase === "undone");
  expect(undone?.fleet.effects).toEqual([0]);
  expect(undone?.job.failure?.message).toBe(message);
});

test("a job whose policy cannot be pushed waits with the reason, and is completed later", () => {
  const fleet = new JobFleet();
  // The first write passes four points.
  fleet.faults.set(4, "error");
  fleet.begin(jobOf(["policy"]));
  expect(fleet.replica("h3").get("a")).toMatchObject({ phase: "forward", hasBegun: false, waitsFor: "error" });
  fleet.resume("h3");
  expect(fleet.replica("h1").get("a")).toMatchObject({ phase: "done", host: "h3" });
});

test("a step that cannot be undone ends the turn, and the job says why it waits", () => {
  const reasons = Array.from({ length: 30 }, (_, point) => {
    const fleet = new JobFleet();
    fleet.effects[0] = 1;
    fleet.faults.set(point, "error");
    fleet.begin(jobOf(["new-disk", "policy"], { phase: "backward", at: 1 }));
    return fleet.replica("h1").get("a")?.waitsFor;
  });
  expect(reasons).toContain("error");
});
