import { type Configuration, type DurableRecord, jobRules, profiles } from "@berth/claims";
import { expect, test } from "vitest";
import type { Job } from "../../src/jobs/job.ts";
import { JobJournal } from "../../src/jobs/job-journal.ts";
import type { JobPeers } from "../../src/jobs/job-peers.ts";
import { JobReplica } from "../../src/jobs/job-replica.ts";
import { firstVoterRecord, JobVoter, type VoterRecord } from "../../src/jobs/job-voter.ts";
import { immediately, type Outcome, run, type Task, unwrap } from "../../src/task.ts";
import { jobOf } from "./job-fleet.ts";

const hosts = ["h1", "h2", "h3", "h4", "h5"];

function configOf(number: number, names: string, previous?: Configuration): Configuration {
  const voters = names.split(" ").map((voter) => ({ voter, host: voter.slice(0, 2) }));
  return { number, voters, profile: profiles.lan, ...(previous && { previous }) };
}

const first = configOf(1, "h1 h2 h3");

function now<Value>(task: Task<Value>): Value {
  const outcomes: Outcome<Value>[] = [];
  run(task, (outcome) => outcomes.push(outcome));
  return unwrap(outcomes[0] as Outcome<Value>);
}

/** Five hosts whose calls and timers take no time. */
class Fleet {
  down: string[] = [];
  readonly configs = new Map(hosts.map((host) => [host, first]));
  readonly #hosts = new Map(hosts.map((host) => [host, this.#create(host, { version: 1, caughtUp: first })]));
  #nowMs = 0;

  host(name: string) {
    return this.#hosts.get(name) as ReturnType<Fleet["create"]>;
  }

  create(name: string, record: VoterRecord) {
    const created = this.#create(name, record);
    this.#hosts.set(name, created);
    return created as { replica: JobReplica<Job>; voter: JobVoter<Job>; journal: JobJournal<Job> };
  }

  change(config: Configuration, among = hosts): void {
    for (const host of among) this.configs.set(host, config);
  }

  #create(self: string, record: VoterRecord) {
    const replica = new JobReplica<Job>([], function* () {});
    const config = () => this.configs.get(self) as Configuration;
    const peers = this.#peersOf(self);
    const summary = () => ({ config: config(), voter: { active: config().voters.some(({ host }) => host === self) } });
    const persist = function* () {};
    const voter = new JobVoter({ self, rules: jobRules, replica, peers, persist, summary: summary as never }, record);
    const after = (ms: number, work: () => void) => {
      this.#nowMs += ms;
      work();
      return () => {};
    };
    const timers = { nowMs: () => this.#nowMs, after };
    return { replica, voter, journal: new JobJournal({ self, replica, voter, peers, config, timers }) };
  }

  #peersOf(self: string): JobPeers<Job> {
    const reach = (host: string) => (this.down.includes(host) ? expect.fail(`${host} is down`) : this.host(host));
    return {
      hosts: () => hosts.filter((host) => host !== self),
      *vote(host, job, promise) {
        return yield* reach(host).voter.vote(job, promise);
      },
      read: (host, id) => immediately(() => ({ ...reach(host).replica.entries.get(id), mayBeWorking: false })),
      unfinished: (host) => immediately(() => reach(host).replica.unfinished.map(({ id }) => id)),
      list: (host, afterId) => immediately(() => reach(host).voter.list(afterId)),
      endedRun: () => immediately(() => undefined),
    };
  }
}

const job = jobOf(["clone", "policy"]);
const begun = { ...job, serial: 2, hasBegun: true };

/** Every host has the job, but only h1 and h2 know that its step has begun. */
function fleetWithJob(): Fleet {
  const fleet = new Fleet();
  for (const host of ["h4", "h5"]) fleet.create(host, { version: 1 });
  now(fleet.host("h1").journal.write(job));
  fleet.down = ["h3", "h4", "h5"];
  now(fleet.host("h1").journal.write(begun));
  return fleet;
}

function takeOver(fleet: Fleet, host: string): Job {
  for (const each of hosts) if (!fleet.down.includes(each)) fleet.host(each).voter.catchUp();
  return now(fleet.host(host).journal.takeOver(job));
}

test("new voters do not count before they have reached a majority of the old ones, and then know every step", () => {
  const fleet = fleetWithJob();
  fleet.change(configOf(2, "h3 h4 h5", first));
  fleet.down = ["h1", "h2"];
  expect(() => takeOver(fleet, "h4")).toThrow("have yet to copy the fleet's jobs");
  fleet.down = ["h1"];
  expect(takeOver(fleet, "h4")).toMatchObject({ host: "h4", hasBegun: true });
});

test("a voter with a new disk does not count towards the majority of the old voters", () => {
  const fleet = fleetWithJob();
  fleet.create("h2", { version: 1 });
  fleet.change(configOf(2, "h1 h2-new h3", first));
  fleet.down = ["h1"];
  expect(() => takeOver(fleet, "h3")).toThrow("have yet to copy the fleet's jobs");
  fleet.down = ["h5"];
  expect(takeOver(fleet, "h3")).toMatchObject({ hasBegun: true });
});

test("an old voter that has not learned of the change is no source, because it could still accept a write", () => {
  const fleet = fleetWithJob();
  fleet.change(configOf(2, "h3 h4 h5", first), ["h3", "h4", "h5"]);
  fleet.down = [];
  expect(() => takeOver(fleet, "h4")).toThrow("have yet to copy the fleet's jobs");
});

test("a host that has missed the change gets no majority of the old voters", () => {
  const fleet = fleetWithJob();
  fleet.change(configOf(2, "h3 h4 h5", first), ["h2", "h3", "h4", "h5"]);
  fleet.down = [];
  expect(() => now(fleet.host("h1").journal.write({ ...begun, serial: 3 }))).toThrow("have yet to copy");
});

test("a request that is repeated on another host neither interrupts nor withdraws the job", () => {
  const fleet = fleetWithJob();
  const { journal } = fleet.host("h5");
  const repeated = { ...job, host: "h5" };
  fleet.down = [];
  expect(() => now(journal.begin(repeated))).toThrow("another host has taken the job over");
  expect(() => now(journal.write({ ...repeated, serial: 2, phase: "undone" }))).toThrow();
  now(fleet.host("h1").journal.write({ ...begun, serial: 3 }));
  expect(fleet.host("h5").replica.get(job.id)).toMatchObject({ host: "h1", phase: "forward", serial: 3 });
});

test("a job that is running continues through a change of voters", () => {
  const fleet = fleetWithJob();
  fleet.change(configOf(2, "h3 h4 h5", first));
  fleet.down = [];
  now(fleet.host("h1").journal.write({ ...begun, serial: 3 }));
  expect(fleet.host("h5").replica.get("a")?.serial).toBe(3);
});

test("new voters copy finished jobs too, however many there are", () => {
  const fleet = new Fleet();
  fleet.create("h4", { version: 1 });
  fleet.down = ["h4"];
  for (let id = 0; id < 600; id++) now(fleet.host("h1").journal.write({ ...begun, id: `${id}`, phase: "done" }));
  fleet.change(configOf(2, "h4", first));
  fleet.down = [];
  fleet.host("h4").voter.catchUp();
  expect(fleet.host("h4").replica.all()).toHaveLength(600);
});

test("a second job for a guest is refused by a voter that has only just copied the first", () => {
  const fleet = new Fleet();
  for (const host of ["h4", "h5"]) fleet.create(host, { version: 1 });
  fleet.down = ["h4", "h5"];
  now(fleet.host("h1").journal.write(job));
  fleet.change(configOf(2, "h4", first));
  fleet.down = [];
  expect(() => now(fleet.host("h5").journal.begin({ ...job, id: "b", host: "h5" }))).toThrow("another command");
});

test("two changes in a row need no host that a majority of each earlier set can do without", () => {
  const fleet = fleetWithJob();
  const second = configOf(2, "h2 h3 h4", first);
  fleet.change(configOf(3, "h3 h4 h5", second));
  fleet.down = ["h1"];
  expect(takeOver(fleet, "h5")).toMatchObject({ hasBegun: true });
});

test("after a reset of the quorum, a voter counts once it has asked every host", () => {
  const fleet = fleetWithJob();
  fleet.change({ ...configOf(9, "h3"), reset: { deadHosts: ["h1"], operator: "ops", reason: "fire" } });
  fleet.down = ["h1"];
  expect(takeOver(fleet, "h3")).toMatchObject({ hasBegun: true });
});

test("a host without a record counts only if it was an active voter when its agent started", () => {
  const active: DurableRecord = { kind: "voter-active", value: { cfg: 1 } };
  expect(firstVoterRecord([active], first).caughtUp?.number).toBe(1);
  expect(firstVoterRecord([], first).caughtUp).toBeUndefined();
  expect(firstVoterRecord([active, { kind: "config", value: configOf(2, "h1") }], first).caughtUp).toBeUndefined();
});
