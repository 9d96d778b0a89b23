/**
 * A scenario is a reviewable test case: a directory with a short description (README), a list of commands, and the
 * expected log (log.golden). The commands include expectations, which are checked against the simulated processes.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { livenessViolation } from "../oracle/liveness.ts";
import { SimulationLog } from "../time/simulation-log.ts";
import { World } from "../world/world.ts";
import type { WorldOptions } from "../world/world-options.ts";
import { type Expectation, parseScenario } from "./commands.ts";

export interface ScenarioResult {
  readonly log: string;
  /** The expectations that were not met, and any unexpected violations. */
  readonly failures: readonly string[];
}

export function runScenario(directory: string, options: WorldOptions = {}): ScenarioResult {
  const scenario = parseScenario(readFileSync(join(directory, "commands"), "utf8"));
  const log = new SimulationLog();
  const world = new World(scenario.spec, { ...options, log });
  const failures: string[] = [];
  const violationsExpected = scenario.expectations.filter(({ kind }) => kind === "violation");
  for (const expectation of scenario.expectations) {
    const check = (): void => {
      const problem = checkExpectation(world, expectation);
      if (problem !== undefined) failures.push(`line ${expectation.line}: ${problem}`);
    };
    if (expectation.kind !== "violation") world.queue.at(expectation.atMs, check, undefined);
  }
  while (world.queue.runNext(scenario.runMs)) {
    // Continue after a violation, so that the log shows a known limitation in full.
  }
  for (const expectation of violationsExpected) {
    if (expectation.kind !== "violation") continue;
    if (!world.oracle.violations.some(({ code }) => code === expectation.code)) {
      failures.push(`line ${expectation.line}: expected the violation ${expectation.code}, which did not happen`);
    }
  }
  if (violationsExpected.length === 0) {
    for (const { code, atMs, text } of world.oracle.violations) failures.push(`${code} at ${atMs / 1000} s: ${text}`);
  }
  return { log: `${log.render()}\n`, failures };
}

export function checkScenario(directory: string, update: boolean): readonly string[] {
  const { log, failures } = runScenario(directory);
  const golden = join(directory, "log.golden");
  if (update) {
    writeFileSync(golden, log);
    return failures;
  }
  const difference = firstDifference(readFileSync(golden, "utf8"), log);
  return difference === undefined ? failures : [...failures, difference];
}

function firstDifference(golden: string, now: string): string | undefined {
  if (golden === now) return undefined;
  const wanted = golden.split("\n");
  const found = now.split("\n");
  const at = wanted.findIndex((line, index) => line !== found[index]);
  const line = at < 0 ? wanted.length : at;
  return `the log differs from log.golden in line ${line + 1}\n  golden: ${wanted[line] ?? "(end)"}\n  now:    ${found[line] ?? "(end)"}`;
}

function checkExpectation(world: World, expectation: Expectation): string | undefined {
  switch (expectation.kind) {
    case "violation":
      return undefined;
    case "whole": {
      const missing = livenessViolation(world);
      return missing.length === 0 ? undefined : `the fleet has not recovered: ${missing.join("; ")}`;
    }
    case "jobs": {
      const [phases, expected] = [world.oracle.jobs.phases().join(" "), expectation.phases.join(" ")];
      return phases === expected ? undefined : `the jobs are "${phases}", expected "${expected}"`;
    }
    case "on": {
      const nodes = world.oracle.executions.copiesOf(expectation.guest).map(({ node }) => node);
      const same = nodes.length === expectation.nodes.length && expectation.nodes.every((node) => nodes.includes(node));
      return same
        ? undefined
        : `${expectation.guest} executes on ${names(world, nodes)}, expected ${names(world, expectation.nodes)}`;
    }
    case "boots": {
      const count = world.oracle.writes.boots(expectation.guest);
      return count === expectation.count
        ? undefined
        : `${expectation.guest} has booted ${count} times, expected ${expectation.count}`;
    }
    case "loads": {
      const copies = world.spec.guests.flatMap(({ name }) => world.oracle.executions.copiesOf(name));
      const counts = expectation.counts.map((_, host) => copies.filter(({ node }) => node === host).length).join(" ");
      return counts === expectation.counts.join(" ")
        ? undefined
        : `the hosts run ${counts} guests, expected ${expectation.counts.join(" ")}`;
    }
    case "once": {
      const count = world.oracle.executions.copiesOf(expectation.guest).length;
      return count === 1 ? undefined : `${count} copies of ${expectation.guest} execute, expected one`;
    }
    case "paused":
    case "off": {
      const process = world.machineAt(expectation.node).hypervisor.processes.get(expectation.guest);
      const state = process === undefined ? "off" : process.paused || process.isFrozen === true ? "paused" : "running";
      return state === expectation.kind
        ? undefined
        : `${expectation.guest} is ${state} there, expected ${expectation.kind}`;
    }
  }
}

function names(world: World, nodes: readonly number[]): string {
  return nodes.length === 0 ? "no host" : nodes.map((node) => world.machineAt(node).name).join(" and ");
}
