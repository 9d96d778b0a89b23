import { type JobPause, jobRules } from "@berth/claims";
import { describe, expect, it } from "vitest";
import type { Job } from "../../src/jobs/job.ts";
import { type EnginePorts, JobEngine } from "../../src/jobs/job-engine.ts";
import { JobReplica } from "../../src/jobs/job-replica.ts";
import { call, immediately, run } from "../../src/task.ts";
import { virtualTime } from "../start/virtual-time.ts";
import { jobOf, journalOf } from "./job-fleet.ts";

const pause: JobPause = { guest: "db", job: "a" };

/** The engine of h1, which is the only voter. A step lasts until the test or the engine ends it. */
function engineHost(stored?: Job) {
  const time = virtualTime();
  const replica = new JobReplica<Job>([], function* () {});
  if (stored !== undefined) run(replica.vote(stored));
  const world = {
    term: 1 as number | undefined,
    hasQuorum: true,
    isReady: true,
    hasTools: false,
    pauses: [] as JobPause[],
    onWrite: () => {},
    peer: { responds: true, mayBeWorking: true, job: undefined as Job | undefined },
    /** Why the silent h2 may still perform a step. */
    mayRunStep: "lease" as string | undefined,
    finishStep: () => {},
  };
  const seen: string[] = [];
  let abort = (_why: string) => {};
  const peers = {
    hosts: () => ["h2"],
    vote: () =>
      immediately(() => {
        world.onWrite();
        return expect.fail("the other host does not respond");
      }),
    read: () =>
      immediately(() => {
        if (!world.peer.responds) throw new Error("no response");
        return world.peer;
      }),
  };
  const stepsOf: EnginePorts<Job>["stepsOf"] = (turn) => ({
    *perform() {
      yield* turn.begin({}, false);
      seen.push("performs");
      yield* call<void>((done) => {
        world.finishStep = () => done({ ok: true, value: undefined });
        abort = (why) => done({ ok: false, error: why });
      });
    },
    recover: () => immediately(() => "undone"),
    undo: () => immediately(() => {}),
    cancel: () => abort("canceled"),
    end(why) {
      seen.push(`ends: ${why}`);
      abort(why);
    },
  });
  const engine = new JobEngine<Job>({
    ...{ self: "h1", rules: jobRules, timers: time.timers, replica, peers, stepsOf },
    journal: journalOf("h1", replica, ["h1"], peers),
    claims: {
      leaseTerm: () => (world.term === undefined ? undefined : { number: world.term, run: { inc: 1, life: 2 } }),
      guest: () => undefined,
      mayRunOn: () => undefined,
      jobPauses: () => world.pauses,
      mayRunStep: () => world.mayRunStep,
      summary: () => ({ config: { voters: [], profile: { fenceMs: 5_000 } } }),
    },
    tools: { has: () => world.hasTools, kill: () => seen.push("kills its tools") },
    now: () => ({ bootMs: time.timers.nowMs() }),
    notify: ({ kind }: { kind: string }) => seen.push(kind),
    survey: () => ({ ...world, hostsOf: () => ({ candidates: ["h1"], owner: "h1", home: "h1" }) }),
    failureOf: (error: unknown) => ({ code: "X", message: String(error), isFinal: false }),
    report: ({ kind }: { kind: string }) => seen.push(kind),
  } as never);
  /** Returns what has happened since the last call. */
  const within = (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      engine.tick();
      time.advance(1_000);
    }
    return seen.splice(0);
  };
  return { ...time, engine, replica, world, within };
}

function busyHost() {
  const host = engineHost();
  host.finish(host.engine.begin(jobOf(["move-disk"])));
  expect(host.within(1)).toEqual(["begins", "performs"]);
  return host;
}

describe("a new job", () => {
  it("runs once, even if its request is repeated", () => {
    const { engine, finish, world, within, replica } = busyHost();
    finish(engine.begin(jobOf(["move-disk"])));
    world.finishStep();
    finish(engine.begin(jobOf(["move-disk"])));
    expect([within(60), replica.get("a")?.phase]).toEqual([["turn-ends"], "done"]);
  });

  it("waits for a lease, and is refused and not stored if none comes", () => {
    const { engine, world, advance, within, replica } = engineHost();
    const errors: unknown[] = [];
    world.term = undefined;
    run(engine.begin(jobOf(["move-disk"])), (outcome) => errors.push(outcome.ok || outcome.error));
    advance(10_100);
    expect([String(errors), replica.get("a")]).toEqual([expect.stringContaining("h1 has no lease"), undefined]);
    run(engine.begin(jobOf(["move-disk"])));
    expect(within(9)).toEqual([]);
    world.term = 1;
    expect(within(1)).toEqual(["begins", "performs"]);
  });

  it("is reported as working from its beginning to its end", () => {
    const { engine, world } = busyHost();
    expect(engine.mayBeWorking("a")).toBe(true);
    world.finishStep();
    expect(engine.mayBeWorking("a")).toBe(false);
  });

  it("is undone when it is canceled", () => {
    const { engine, within, replica } = busyHost();
    engine.cancel("a");
    within(60);
    expect(replica.get("a")?.phase).toBe("undone");
  });
});

describe("a turn", () => {
  it("ends with its tools when the agent stops, and no other begins", () => {
    const { engine, within } = busyHost();
    engine.stop();
    expect(within(60)).toEqual(["kills its tools", "ends: the agent is stopping", "turn-ends"]);
  });

  it("ends with its tools after any gap in the lease", () => {
    const { world, within } = busyHost();
    world.term = 2;
    expect(within(1).slice(0, 2)).toEqual(["kills its tools", "ends: its host has lost its lease"]);
  });

  it("changes nothing if the lease has ended while it stored that its step begins", () => {
    const { engine, finish, world, within, replica } = engineHost();
    world.onWrite = () => {
      if (replica.get("a")?.hasBegun) world.term = undefined;
    };
    finish(engine.begin(jobOf(["move-disk"])));
    expect(within(1)).not.toContain("performs");
  });

  it("waits for the tools of an earlier attempt, and says so if they do not end", () => {
    const { engine, finish, world, within, replica } = engineHost();
    world.hasTools = true;
    finish(engine.begin(jobOf(["move-disk"])));
    expect(within(6)).not.toContain("performs");
    expect(replica.get("a")?.failure?.message).toContain("has not ended");
  });

  it("ends when another host has taken the job over", () => {
    const { replica, advance, within } = busyHost();
    run(replica.vote({ ...(replica.get("a") as Job), round: 1, host: "h2" }));
    advance(100);
    expect(within(0)).toContain("ends: another host has taken the job over");
  });
});

describe("a job that an earlier agent run has left", () => {
  it.each([
    ["a quorum", { hasQuorum: false }],
    ["a lease", { term: undefined }],
    ["the first poll of the hypervisor", { isReady: false }],
  ])("continues only after %s", (_, lacking) => {
    const { world, within } = engineHost(jobOf(["grow-disk", "grow-disk"], { at: 1 }));
    const healthy = { ...world };
    Object.assign(world, lacking);
    expect(within(10)).toEqual([]);
    Object.assign(world, healthy);
    expect(within(3)).toEqual(["continues", "performs"]);
  });

  it("is reported as possibly working while it has tools or its host has no lease", () => {
    const { engine, world } = engineHost(jobOf(["move-disk"]));
    expect(engine.mayBeWorking("a")).toBe(false);
    world.hasTools = true;
    expect(engine.mayBeWorking("a")).toBe(true);
    Object.assign(world, { hasTools: false, term: undefined });
    expect(engine.mayBeWorking("a")).toBe(true);
  });
});

describe("a job of another host", () => {
  const begun = { host: "h2", run: { inc: 1, life: 1 }, at: 1 };
  const onDisks = jobOf(["grow-disk", "grow-disk"], begun);
  const takeover = ["continues", "performs"];

  it("stays there while that host responds, even without its lease", () => {
    const { world, within } = engineHost(onDisks);
    world.mayRunStep = undefined;
    expect(within(60)).toEqual([]);
    world.peer.mayBeWorking = false;
    expect(within(60)).toEqual([]);
  });

  it("moves to the guest's host if it waits, once its turn is over", () => {
    const { world, within } = engineHost({ ...onDisks, waitsFor: "storage" });
    expect(within(60)).toEqual([]);
    world.peer.mayBeWorking = false;
    expect(within(3)).toEqual(takeover);
  });

  it("is taken over from a silent host only when that host can no longer perform a step", () => {
    const { world, within, engine } = engineHost(onDisks);
    world.peer.responds = false;
    expect(within(60)).toEqual([]);
    world.mayRunStep = undefined;
    expect([within(3), engine.mayBeWorking("a")]).toEqual([takeover, true]);
  });

  it("is not continued if that host has finished it", () => {
    const { world, within, replica } = engineHost({ ...onDisks, waitsFor: "storage" });
    Object.assign(world.peer, { mayBeWorking: false, job: { ...onDisks, serial: 9, phase: "done" } });
    expect([within(60), replica.get("a")?.phase]).toEqual([[], "done"]);
  });

  it("leaves a silent host after the fence time if it changes only policy, unless the host is held", () => {
    const { world, within } = engineHost(jobOf(["policy", "policy"], begun));
    within(60);
    world.peer.responds = false;
    expect(within(3)).toEqual([]);
    world.mayRunStep = "hold";
    expect(within(60)).toEqual([]);
    world.mayRunStep = "lease";
    expect(within(3)).toEqual(takeover);
  });
});

describe("a job's pause", () => {
  it("lasts while a turn is in progress, even if another host has ended the job", () => {
    const { engine, replica, world, within } = busyHost();
    world.pauses = [pause];
    run(replica.vote({ ...(replica.get("a") as Job), round: 1, host: "h2", phase: "undone" }));
    engine.tick();
    expect(within(0)).toEqual([]);
    expect(within(2)).toContain("job-pause-ends");
  });

  it("lasts while its job is unfinished", () => {
    const { world, within } = engineHost(jobOf(["move-disk"]));
    Object.assign(world, { pauses: [pause], hasQuorum: false });
    expect(within(10)).toEqual([]);
  });

  it("ends without its job only when every other host has said that it has none", () => {
    const { world, within } = engineHost();
    world.pauses = [pause];
    world.peer.responds = false;
    expect(within(10)).toEqual([]);
    world.peer.responds = true;
    expect(within(1)).toEqual(["job-pause-ends"]);
  });

  it("lasts if another host has the job that this one has lost", () => {
    const { world, within, replica } = engineHost();
    Object.assign(world, { pauses: [pause], hasQuorum: false });
    world.peer.job = jobOf(["move-disk"]);
    expect([within(10), replica.get("a")]).toEqual([[], world.peer.job]);
  });
});
