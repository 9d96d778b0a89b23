import { join } from "node:path";
import { EmbeddedHypervisor } from "@berth/drivers/embedded/embedded-hypervisor";
import { StateStore } from "@berth/drivers/embedded/index";
import type { PromisePlan, Step } from "@berth/planner";
import { afterEach, beforeEach, expect, test } from "vitest";
import { stepOf } from "../../../../test/support/drivers/contract-host.ts";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { performPlan } from "../../src/converge/plan-execution.ts";

let directory: string;
let hypervisor: EmbeddedHypervisor;
beforeEach(() => {
  directory = testDirectory();
  hypervisor = new EmbeddedHypervisor({ store: new StateStore(join(directory, "embedded.json")) });
});
afterEach(() => hypervisor.close());

const xml = (name: string, ignoresShutdown = false) =>
  `<domain type='kvm'><name>${name}</name><memory>32768</memory><os><type>hvm</type></os>${
    ignoresShutdown
      ? "<metadata><berth:embedded xmlns:berth='urn:berth:embedded' on-shutdown='ignore'/></metadata>"
      : ""
  }</domain>`;
const define = (domain: string, ignoresShutdown = false) =>
  stepOf({ kind: "define-domain", domain, xml: xml(domain, ignoresShutdown) });
const start = (domain: string) => stepOf({ kind: "start-domain", domain, paused: false, discardSave: false });
const shutdown = (domain: string, timeoutMs: number) => stepOf({ kind: "shutdown-domain", domain, timeoutMs });

function item(name: string, stage: PromisePlan["stage"], steps: readonly Step[]): PromisePlan {
  return {
    promise: guestPromise(name),
    stage,
    goal: "running",
    here: "running",
    from: "absent",
    steps,
    pending: [],
    outcomeWithoutSteps: "kept",
    warnings: [],
  };
}

async function perform(items: readonly PromisePlan[], signal?: AbortSignal, onLine: (line: string) => void = () => {}) {
  const log: string[] = [];
  const results = await performPlan({ items }, hypervisor, {
    ...(signal !== undefined && { signal }),
    onStep: (name, step, report) => {
      log.push(`${report === undefined ? "begin" : "end"} ${name} ${step.kind}`);
      onLine(log.at(-1) ?? "");
    },
  });
  return { log, results };
}

test("a disk is checked after the other guests' steps, and withheld unless it is read-only", async () => {
  const attach = (flag: string) =>
    stepOf({
      kind: "change-device",
      domain: "taker",
      how: "attach",
      xml: `<disk><source file='/data'/>${flag}</disk>`,
    });
  const taker = item(
    "taker",
    1,
    ["", "<shareable/>", "<readonly/>"].map((flag) => ({ ...attach(flag), asks: `disk${flag}` })),
  );
  const log: string[] = [];
  const results = await performPlan({ items: [taker, item("giver", 2, [define("giver")])] }, hypervisor, {
    onStep: (name, step, report) => report && log.push(step.asks ?? name),
    diskObstacle: async () => {
      log.push("check");
      return "in use";
    },
  });
  expect(log).toEqual(["disk<readonly/>", "giver", "check", "check"]);
  expect(results.get(taker)?.waiting).toContainEqual({ what: "attach /data", why: "in use", tag: "live" });
});

test("performs an item's steps in order, and starts a stage when the previous one has ended", async () => {
  const { log } = await perform([
    item("late", 2, [define("late"), start("late")]),
    item("early", 1, [define("early")]),
  ]);
  expect(log).toEqual([
    "begin early define-domain",
    "end early define-domain",
    "begin late define-domain",
    "end late define-domain",
    "begin late start-domain",
    "end late start-domain",
  ]);
});

test("performs the items of one stage concurrently, so a slow shutdown delays no other guest", async () => {
  await perform([item("slow", 1, [define("slow", true), start("slow")])]);
  const quickEnds = new AbortController();
  const items = [
    item("slow", 1, [shutdown("slow", 3_600_000)]),
    item("quick", 1, [define("quick"), start("quick"), shutdown("quick", 3_600_000)]),
  ];
  const { log } = await perform(items, quickEnds.signal, (line) => {
    if (line === "end quick shutdown-domain") quickEnds.abort();
  });
  expect(log.slice(-2)).toEqual(["end quick shutdown-domain", "end slow shutdown-domain"]);
});

test("a failed step ends only its own item, with the hypervisor's reason", async () => {
  const bad = item("bad", 2, [define("bad"), stepOf({ kind: "resume-domain", domain: "bad" }), start("bad")]);
  const good = item("good", 2, [define("good"), start("good")]);
  const { results } = await perform([bad, good]);
  expect(results.get(bad)?.steps.map(({ result }) => result)).toEqual(["done", "failed", "not-run"]);
  expect(results.get(bad)?.failure).toEqual({
    code: "OPERATION_INVALID",
    message: "Requested operation is not valid: domain is not running",
  });
  expect(results.get(good)?.steps.map(({ result }) => result)).toEqual(["done", "done"]);
});

test("after an abort the current step finishes, and no further step starts", async () => {
  const aborting = new AbortController();
  const items = ["a", "b"].map((name) => item(name, 2, [define(name), start(name)]));
  const log: string[] = [];
  const results = await performPlan({ items }, hypervisor, {
    signal: aborting.signal,
    onStep: (name, step, report) => {
      log.push(`${report === undefined ? "begin" : "end"} ${name} ${step.kind}`);
      aborting.abort();
    },
  });
  expect(log).toEqual(["begin a define-domain", "end a define-domain"]);
  expect(items.map((one) => results.get(one)?.steps.map(({ result }) => result))).toEqual([
    ["done", "not-run"],
    ["not-run", "not-run"],
  ]);
  expect(items.map((one) => results.get(one)?.interrupted)).toEqual([true, true]);
});

test("respects the hypervisor's concurrency limits, which are separate for stops and starts", async () => {
  await perform(
    Array.from({ length: 6 }, (_, index) => item(`s${index}`, 1, [define(`s${index}`, true), start(`s${index}`)])),
  );
  const narrow = Object.assign(Object.create(hypervisor) as EmbeddedHypervisor, {
    concurrency: { changes: 2, stops: 3 },
    perform: (step: Step) => hypervisor.perform(step),
  });
  let now = { starts: 0, stops: 0 };
  const peak = { starts: 0, stops: 0 };
  const items = [
    ...Array.from({ length: 6 }, (_, index) => item(`s${index}`, 1, [shutdown(`s${index}`, 30)])),
    ...Array.from({ length: 6 }, (_, index) => item(`d${index}`, 1, [define(`d${index}`)])),
  ];
  await performPlan({ items }, narrow, {
    onStep: (_, step, report) => {
      const kind = step.kind === "shutdown-domain" ? "stops" : "starts";
      now = { ...now, [kind]: now[kind] + (report === undefined ? 1 : -1) };
      peak[kind] = Math.max(peak[kind], now[kind]);
    },
  });
  expect(peak).toEqual({ starts: 2, stops: 3 });
});
