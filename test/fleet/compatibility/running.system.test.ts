import { test } from "vitest";
import { sitePair } from "./site-pair.ts";
import { fleetSteps, newGuestSteps, preparation, stepsFor } from "./steps.ts";

const { run } = sitePair("raw");

test("commands for the fleet and its policy work as in the latest release", () => run("db", "running", fleetSteps));

test("a guest is created and deleted as in the latest release", () => run("app", "running", newGuestSteps));

test("commands treat a pinned guest as the latest release does", () =>
  run("web", "pinned", ["clone db web --host h1", ...preparation, ...stepsFor("pinned")]));

test("commands treat a running guest as the latest release does", () =>
  run("db", "running", [...preparation, ...stepsFor("running")]));
