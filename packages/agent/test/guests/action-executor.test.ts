import type { Action } from "@berth/claims";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import type { Step } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import { describe, expect, test, vi } from "vitest";
import { type ActionDependencies, ActionExecutor } from "../../src/guests/action-executor.ts";

const later = { bootMs: 10_000, monoMs: 10_000 };
let lastId = 0;
function action(kind: Exclude<Action["kind"], "resume" | "fence-disk" | "move">, guest: string): Action {
  lastId += 1;
  return { id: lastId, guest, kind, why: "test" };
}

function createExecutor(change: Partial<ActionDependencies> = {}) {
  const begun: string[] = [];
  const ends = new Map<string, PromiseWithResolvers<void>>();
  const hypervisor = {
    perform: async (step: { kind: string; domain: string }, _signal: undefined, mayBegin?: () => void) => {
      mayBegin?.();
      const name = `${step.kind} ${step.domain}`;
      begun.push(name);
      const end = Promise.withResolvers<void>();
      ends.set(name, end);
      return end.promise;
    },
  } as unknown as Hypervisor;
  const acts = new ActionExecutor({
    clock: { now: () => ({ bootMs: 100, monoMs: 100 }) },
    hypervisorOf: async () => hypervisor,
    retire: () => {},
    prepare: (_guest, _required, start) => start(),
    ownStart: (_guest, start) => start(),
    refusesExecution: () => undefined,
    stateOf: () => "shutoff",
    shutdownTimeoutMs: () => 1_000,
    fenceDisk: async () => "",
    ...change,
  });
  return { acts, begun, ends, hypervisor };
}

describe("ActionExecutor", () => {
  test("begins a suspend even while every start hangs", async () => {
    const { acts, begun } = createExecutor();
    for (let guest = 0; guest < 20; guest += 1) void acts.perform(action("start-paused", `g${guest}`));
    void acts.perform(action("suspend", "web1"));
    await expect.poll(() => begun).toContain("suspend-domain web1");
  });

  test("delays a start under load until the event loop is responsive, but never a lone start or a suspend", async () => {
    const responsive = Promise.withResolvers<void>();
    const { acts, begun } = createExecutor({ loop: { whenResponsive: () => responsive.promise } });
    void acts.perform(action("start-paused", "alone"));
    await expect.poll(() => begun).toEqual(["start-domain alone"]);
    for (let guest = 0; guest < 4; guest += 1) void acts.perform(action("shutdown", `g${guest}`));
    await expect.poll(() => begun).toHaveLength(5);
    void acts.perform(action("start-paused", "web1"));
    void acts.perform(action("suspend", "web2"));
    await expect.poll(() => begun.slice(5)).toEqual(["suspend-domain web2"]);
    responsive.resolve();
    await expect.poll(() => begun.slice(6)).toEqual(["start-domain web1"]);
  });

  test.each([
    { profile: "lan", leaseMs: 4_000 },
    { profile: "fast", leaseMs: 2_000 },
  ])(
    "completes resumes within the leases of $profile even if the event loop is never responsive",
    async ({ leaseMs }) => {
      let nowMs = 0;
      const now = () => ({ bootMs: nowMs, monoMs: nowMs });
      const resumed = new Set<string>();
      const hypervisor = {
        perform: async (step: { domain: string }, _signal: undefined, mayBegin: () => void) => {
          mayBegin();
          nowMs += 10;
          resumed.add(step.domain);
        },
      } as unknown as Hypervisor;
      const whenResponsive = async (maxMs = 3_000) => {
        nowMs += maxMs;
      };
      const { acts } = createExecutor({
        clock: { now },
        hypervisorOf: async () => hypervisor,
        loop: { whenResponsive },
      });
      const guests = Array.from({ length: 40 }, (_, guest) => `g${guest}`);
      // Retry failed resumes shortly afterwards, as the protocol does.
      for (let round = 0; round < 10; round += 1) {
        const paused = guests.filter((guest) => !resumed.has(guest));
        const notAfter = { bootMs: nowMs + leaseMs, monoMs: nowMs + leaseMs };
        const ends = paused.map((guest, id) => acts.perform({ id, guest, kind: "resume", why: "test", notAfter }));
        await Promise.all(ends);
        nowMs += 500;
      }
      expect(resumed.size).toBe(guests.length);
      expect(nowMs).toBeLessThan(60_000);
    },
  );

  test("repeated suspends of an unresponsive guest do not block other guests", async () => {
    const { acts, begun } = createExecutor();
    for (let time = 0; time < 20; time += 1) void acts.perform(action("suspend", "frozen"));
    void acts.perform(action("suspend", "web1"));
    await expect.poll(() => begun).toEqual(["suspend-domain frozen", "suspend-domain web1"]);
  });

  test("a repeated action completes with the original and is marked as a repeat", async () => {
    const { acts, begun, ends } = createExecutor();
    const actions = [action("suspend", "web1"), action("suspend", "web1"), action("destroy", "web1")];
    const results = Promise.all(actions.map((each) => acts.perform(each)));
    await expect.poll(() => begun).toEqual(["suspend-domain web1", "destroy-domain web1"]);
    for (const end of ends.values()) end.resolve();
    expect(await results).toEqual([{ outcome: "done" }, { outcome: "done", isRepeat: true }, { outcome: "done" }]);
    const next = acts.perform(action("suspend", "web1"));
    await expect.poll(() => begun).toHaveLength(3);
    ends.get("suspend-domain web1")?.resolve();
    expect(await next).toEqual({ outcome: "done" });
  });

  test("never destroys a guest that does not shut down, because the drain may have been canceled", async () => {
    const steps: Step[] = [];
    const hypervisor = {
      perform: async (step: Step) => {
        steps.push(step);
        throw new AgentError("ABORTED", "'web1' has not shut down yet");
      },
    } as unknown as Hypervisor;
    const { acts } = createExecutor({ hypervisorOf: async () => hypervisor, shutdownTimeoutMs: () => 60_000 });
    expect(await acts.perform(action("shutdown", "web1"))).toEqual({
      outcome: "done",
      reason: "'web1' has not shut down yet",
    });
    expect(steps).toMatchObject([{ kind: "shutdown-domain", timeoutMs: 10_000, askOnly: true }]);
  });

  test("a destroy does not wait for the guest's pending shutdown", async () => {
    const { acts, begun, ends } = createExecutor();
    const shutdown = acts.perform(action("shutdown", "web1"));
    await expect.poll(() => begun).toEqual(["shutdown-domain web1"]);
    const destroy = acts.perform(action("destroy", "web1"));
    await expect.poll(() => begun).toContain("destroy-domain web1");
    ends.get("destroy-domain web1")?.resolve();
    expect(await destroy).toEqual({ outcome: "done" });
    ends.get("shutdown-domain web1")?.resolve();
    expect(await shutdown).toEqual({ outcome: "done" });
  });

  test("does not begin a resume after the lease has expired on either clock", async () => {
    for (const notAfter of [
      { bootMs: 100, monoMs: 10_000 },
      { bootMs: 10_000, monoMs: 100 },
    ]) {
      const { acts, begun } = createExecutor();
      const end = await acts.perform({ id: 1, guest: "web1", kind: "resume", why: "test", notAfter });
      expect(end.outcome).toBe("too-late");
      expect(begun).toEqual([]);
    }
  });

  test("does not begin a resume whose lease expired while it was queued", async () => {
    let now = { bootMs: 100, monoMs: 100 };
    const { acts, begun, ends } = createExecutor({ clock: { now: () => now } });
    void acts.perform({ id: 1, guest: "first", kind: "resume", why: "test", notAfter: later });
    const second = acts.perform({ id: 2, guest: "second", kind: "resume", why: "test", notAfter: later });
    await expect.poll(() => begun).toEqual(["resume-domain first"]);
    now = later;
    ends.get("resume-domain first")?.resolve();
    expect((await second).outcome).toBe("too-late");
    expect(begun).toEqual(["resume-domain first"]);
  });

  test("does not execute a guest whose host has lost the lease while its start was being prepared", async () => {
    const prepared = Promise.withResolvers<void>();
    let refusal: string | undefined;
    const prepare = vi.fn((_guest, _required, start) => prepared.promise.then(start));
    const { acts, begun } = createExecutor({ prepare, refusesExecution: () => refusal });
    const end = acts.perform(action("start-paused", "web1"));
    await expect.poll(() => prepare).toHaveBeenCalled();
    refusal = "this host has no lease";
    prepared.resolve();
    expect(await end).toEqual({ outcome: "too-late", reason: refusal });
    expect(begun).toEqual([]);
  });

  test("does not begin a resume that was reported as failed when its connection arrives late, even with a lease", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"] });
    try {
      const connection = Promise.withResolvers<Hypervisor>();
      const { acts, begun, hypervisor } = createExecutor({ hypervisorOf: () => connection.promise });
      const end = acts.perform({ id: 1, guest: "web1", kind: "resume", why: "test", notAfter: later });
      await vi.advanceTimersByTimeAsync(6_000);
      expect(await end).toMatchObject({ outcome: "failed" });
      connection.resolve(hypervisor);
      await vi.advanceTimersByTimeAsync(1);
      expect(begun).toEqual([]);
    } finally {
      vi.useRealTimers();
    }
  });

  test("does not begin a start that was reported as failed when its preparation finishes late", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"] });
    try {
      const prepared = Promise.withResolvers<void>();
      const { acts, begun } = createExecutor({ prepare: (_guest, _required, start) => prepared.promise.then(start) });
      const end = acts.perform(action("start-paused", "web1"));
      await vi.advanceTimersByTimeAsync(56_000);
      expect(await end).toMatchObject({ outcome: "failed" });
      prepared.resolve();
      await vi.advanceTimersByTimeAsync(1);
      expect(begun).toEqual([]);
    } finally {
      vi.useRealTimers();
    }
  });

  test.each([
    'process exited: -device virtio-blk: Failed to get "write" lock\nIs another process using the image [/srv/web1.img]?',
    "resource busy: Lockspace resource '/srv/web1.img' is held",
  ])("reports a start that fails on another host's lock as waiting for a disk: %s", async (message) => {
    const { acts, begun, ends } = createExecutor();
    const end = acts.perform(action("start-paused", "web1"));
    await expect.poll(() => begun).toEqual(["start-domain web1"]);
    ends.get("start-domain web1")?.reject(new AgentError("OPERATION_FAILED", message));
    expect(await end).toMatchObject({ outcome: "failed", awaits: "disk" });
  });

  test("a start discards saved memory unless the protocol asks to restore it", async () => {
    const steps: unknown[] = [];
    const domains = [{ name: "web1", managedSave: true }];
    const hypervisor = { observe: async () => ({ domains }), perform: async (step: unknown) => void steps.push(step) };
    const { acts } = createExecutor({ hypervisorOf: async () => hypervisor as unknown as Hypervisor });
    await acts.perform(action("start-paused", "web1"));
    await acts.perform({ id: 1, guest: "web1", kind: "start-paused", restores: true, why: "test" });
    expect(steps).toMatchObject([{ discardSave: true }, { discardSave: false }]);
  });

  test("does not boot a guest whose memory an operator saved to a separate file", async () => {
    const hypervisor = { observe: async () => ({ domains: [{ name: "web1", managedSave: false }] }) };
    const { acts } = createExecutor({ hypervisorOf: async () => hypervisor as unknown as Hypervisor });
    const end = await acts.perform({ id: 1, guest: "web1", kind: "start-paused", restores: true, why: "test" });
    expect(end).toMatchObject({ outcome: "failed", awaits: "memory" });
  });

  test("does not start a guest whose preparation fails, and reports the reason", async () => {
    const prepare = async () => {
      throw new AgentError("OPERATION_FAILED", "there is no definition of it");
    };
    const { acts, begun } = createExecutor({ prepare });
    expect(await acts.perform(action("start-paused", "web1"))).toEqual({
      outcome: "failed",
      reason: "there is no definition of it",
    });
    expect(begun).toEqual([]);
  });

  test("destroys a crashed guest before starting it", async () => {
    const { acts, begun, ends } = createExecutor({ stateOf: () => "crashed" });
    void acts.perform(action("start-paused", "web1"));
    await expect.poll(() => begun).toEqual(["destroy-domain web1"]);
    ends.get("destroy-domain web1")?.resolve();
    await expect.poll(() => begun).toEqual(["destroy-domain web1", "start-domain web1"]);
  });

  test("wakes a pm-suspended guest instead of resuming it", async () => {
    const { acts, begun } = createExecutor({ stateOf: () => "pm-suspended" });
    void acts.perform({ id: 1, guest: "web1", kind: "resume", why: "test", notAfter: later });
    await expect.poll(() => begun).toEqual(["wake-domain web1"]);
  });
});
