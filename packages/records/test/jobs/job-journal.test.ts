import { jobRules } from "@berth/claims";
import { expect, test } from "vitest";
import { JobReplica } from "../../src/jobs/job-replica.ts";
import { type RunnerFacts, runnerOf } from "../../src/jobs/job-runner.ts";
import { immediately, type Outcome, run, type Task, unwrap } from "../../src/task.ts";
import { JobFleet, jobOf, journalOf } from "./job-fleet.ts";

function now<Value>(task: Task<Value>): Value {
  const outcomes: Outcome<Value>[] = [];
  run(task, (outcome) => outcomes.push(outcome));
  return unwrap(outcomes[0] as Outcome<Value>);
}

function without(fleet: JobFleet, ...hosts: string[]): JobFleet {
  fleet.unreachable.clear();
  for (const host of hosts) fleet.unreachable.add(host);
  return fleet;
}

const clone = jobOf(["clone", "policy"], { guests: ["db", "copy"] });

test("a job changes nothing without a majority", () => {
  const fleet = without(new JobFleet(), "h2", "h3");
  expect(() => now(fleet.journal("h1").write(clone))).toThrow("no quorum");
  fleet.resume("h1");
  expect(fleet.effects).toEqual([]);
});

test("only a job that changes nothing but the policy begins without a majority, and only its host resumes it", () => {
  expect(() => now(without(new JobFleet(), "h2", "h3").journal("h1").begin(clone))).toThrow("no quorum");
  const fleet = without(new JobFleet(), "h1", "h2", "h3");
  const job = now(fleet.journal("h1").begin(jobOf(["policy"])));
  expect(() => now(fleet.journal("h2").takeOver(job))).toThrow("no quorum");
  expect(now(fleet.journal("h1").takeOver(job)).round).toBe(1);
  expect(() => now(fleet.journal("h1").begin(jobOf(["policy"], { id: "b" })))).toThrow("another command");
});

test("a job that began without a majority yields to a successor", () => {
  const fleet = without(new JobFleet(), "h2", "h3");
  const job = now(fleet.journal("h1").begin(jobOf(["policy"])));
  now(without(fleet, "h1").journal("h2").takeOver(job));
  expect(() => now(fleet.journal("h1").write({ ...job, serial: 3 }))).toThrow("taken the job over");
});

test("a job that began with a majority needs one for each step", () => {
  const fleet = new JobFleet();
  const job = now(fleet.journal("h1").begin(jobOf(["policy"])));
  without(fleet, "h2", "h3");
  expect(() => now(fleet.journal("h1").write({ ...job, serial: 2 }))).toThrow("no quorum");
});

test("a second job for one of the names is refused on a host that has missed the first, until that is finished", () => {
  const fleet = new JobFleet();
  const write = (id: string, guest: string) =>
    now(
      without(fleet, "h1")
        .journal("h3")
        .write(jobOf(["policy"], { id, host: "h3", guests: [guest] })),
    );
  now(without(fleet, "h3").journal("h1").write(clone));
  expect(() => write("b", "copy")).toThrow("another command is still working on db and copy");
  write("c", "web");
  fleet.resume("h2");
  write("d", "db");
});

test("a successor learns of a step that it has missed, and its predecessor can begin no other", () => {
  const fleet = new JobFleet();
  now(fleet.journal("h1").write(clone));
  now(
    without(fleet, "h3")
      .journal("h1")
      .write({ ...clone, serial: 2, hasBegun: true }),
  );
  expect(now(without(fleet, "h1").journal("h3").takeOver(clone))).toMatchObject({ host: "h3", hasBegun: true });
  expect(() =>
    now(
      without(fleet)
        .journal("h1")
        .write({ ...clone, serial: 9 }),
    ),
  ).toThrow("taken the job over");
});

test("a promise alone excludes the predecessor and lower ballots, and the next attempt outbids it", () => {
  const fleet = new JobFleet();
  const journal = fleet.journal("h1");
  now(journal.write(clone));
  for (const host of ["h2", "h3"]) now(fleet.replica(host).vote(clone, { round: 7, host: "h2" }));
  expect(() => now(journal.write({ ...clone, serial: 2 }))).toThrow("taken the job over");
  expect(() => now(journal.takeOver(clone))).toThrow("no quorum");
  expect(now(journal.takeOver(clone)).round).toBe(8);
});

test("a host that returns with an old copy does not interrupt its successor", () => {
  const [fleet, job] = [new JobFleet(), { ...clone, host: "h3" }];
  now(fleet.journal("h3").write(job));
  const taken = now(without(fleet, "h3").journal("h1").takeOver(job));
  expect(() => now(without(fleet).journal("h3").takeOver(job))).toThrow("no quorum");
  expect(fleet.replica("h3").get("a")).toEqual(taken);
  now(fleet.journal("h1").write({ ...taken, serial: taken.serial + 1 }));
});

test("a voter whose disk fails neither accepts nor remembers a job", () => {
  const replica = new JobReplica([], () => immediately(() => expect.fail("no space")));
  expect(() => now(replica.vote(clone))).toThrow("no space");
  expect(replica.all()).toEqual([]);
});

const revert = { steps: [{ kind: "revert-snapshot" as const }] };

test.each([
  ["its live host, also if the guest has moved", {}, { owner: "h3", isRunnerLost: false }, "h1"],
  ["the guest's owner if it waits", { waitsFor: "x" }, { owner: "h3", isRunnerLost: false }, "h3"],
  ["its live host if it waits and the guest has no host", { waitsFor: "x" }, { isRunnerLost: false }, "h1"],
  ["the guest's next owner", {}, { owner: "h3", home: "h2" }, "h3"],
  ["the home of a guest that is off", {}, { home: "h3" }, "h3"],
  ["any host if that home is lost", {}, {}, "h2"],
  ["any host if the next owner is no candidate", {}, { owner: "old" }, "h2"],
  ["its lost host until the guest has failed over", {}, { owner: "h1" }, "h1"],
  ["any host if it keeps the guest from failing over", revert, { owner: "h1" }, "h2"],
  [
    "any host if a merge has deleted a recorded image",
    { steps: [{ kind: "delete-snapshot" as const }] },
    { owner: "h1" },
    "h2",
  ],
  ["its lost host if a standby keeps the guest there", revert, { owner: "h1", process: "extension" }, "h1"],
  ["its lost host if the guest is pinned there", revert, { owner: "h1", process: "pin" }, "h1"],
  ["any host if only the policy of a pinned guest is left", { at: 1 }, { owner: "h1", process: "pin" }, "h2"],
  ["any host if the dead-man has stopped the guest", revert, { owner: "h1", process: "unfenced" }, "h2"],
  ["the only host that has its files", { boundTo: "h1" }, { owner: "h3" }, "h1"],
])("a job is continued by %s", (_title, job, facts, host) => {
  const all = { candidates: ["h2", "h3"], owner: undefined, home: undefined, process: undefined, isRunnerLost: true };
  expect(runnerOf({ ...clone, ...job }, { ...all, ...facts } as RunnerFacts, jobRules)).toBe(host);
});

test("the only host of a fleet stores a job by itself", () => {
  const replica = new JobFleet().replica("h1");
  const vote = () => expect.fail("there is no other host");
  now(journalOf("h1", replica, ["h1"], { hosts: () => [], vote }).write(clone));
  expect(replica.entries.get(clone.id)?.job).toEqual(clone);
});
