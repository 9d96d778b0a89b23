import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import { FleetsFirst } from "./test/setup/fleets-first.ts";

/** Suites that change what every process of the machine sees. */
const alone = ["test/e2e/wall-clock.system.test.ts"];
/** Of suites that start daemons. A fleet that has to share one processor with another one loses leases, and then guests pause. */
const lanes = Math.min(2, availableParallelism());
/** Linux containers: their private hosts need cgroup v1, so they are run by a command of their own. */
const containers = process.env.BERTH_CONTAINERS === "yes" ? [] : ["**/container*.system.test.ts"];
/** What can go wrong in a live move takes ten minutes: `npm run moves`. */
const moves = process.env.BERTH_MOVES === "yes" ? [] : ["test/move/long/**"];
/** Holds and pauses on real hosts take minutes: `npm run placement`. */
const placement = process.env.BERTH_PLACEMENT === "yes" ? [] : ["test/placement/{real-hosts,halted}.system.test.ts"];
/** Engine, base and image of the fleet in containers take minutes to make: `npm run compose`. */
const compose = process.env.BERTH_COMPOSE === "build" ? [] : ["test/compose/compose.system.test.ts"];
const nodeModules = "**/node_modules/**";
/** A condition that comes true is waited for as long as a busy machine may need. */
const poll = { timeout: 20_000 };

/**
 * Pure suites first, one on each processor. Then those that start daemons (`*.system.test.ts`), two at a time: most of them
 * wait for leases, deadlines and hypervisors most of the time. Each has its own namespaces, folders and loopback addresses.
 */
export default defineConfig({
  test: {
    sequence: { sequencer: FleetsFirst },
    projects: [
      {
        test: {
          name: "pure",
          include: ["packages/*/test/**/*.test.ts", "test/**/*.test.ts"],
          exclude: [nodeModules, "**/*.{integration,system}.test.ts"],
          sequence: { groupOrder: 0 },
          // They leave nothing behind in modules, and loading those anew for each file takes a third of their time.
          isolate: false,
          maxWorkers: "100%",
          testTimeout: 30_000,
          expect: { poll },
        },
      },
      {
        test: {
          name: "system",
          include: ["{packages/*/test,test}/**/*.{integration,system}.test.ts"],
          exclude: [nodeModules, ...alone, ...containers, ...placement, ...moves, ...compose],
          globalSetup: ["test/setup/system-packages.ts"],
          sequence: { groupOrder: 1 },
          maxWorkers: lanes,
          testTimeout: 120_000,
          hookTimeout: 120_000,
          expect: { poll },
        },
      },
      {
        test: {
          name: "alone",
          include: alone,
          globalSetup: ["test/setup/system-packages.ts"],
          sequence: { groupOrder: 2 },
          fileParallelism: false,
          testTimeout: 120_000,
          hookTimeout: 120_000,
          expect: { poll },
        },
      },
    ],
  },
});
