import { ComparisonCache } from "@berth/domain-xml";
import type { GuestPromise } from "@berth/model";
import { checkPlan, type PromisePlan } from "@berth/planner";
import { expect } from "vitest";
import { LibvirtModel } from "./libvirt-model.ts";
import { performPlan, planPass } from "./pass.ts";
import { sole } from "./promises.ts";

export const ownership = new Map([["g", sole]]);

export function runningHost(xml: string): LibvirtModel {
  const model = new LibvirtModel();
  model.define("g", xml);
  model.perform({ kind: "start-domain", domain: "g", paused: false, discardSave: false, reason: "", tag: "live" });
  return model;
}

/** Converges once and asserts that a second run has no steps. Returns the guest's plans of both runs. */
export function converge(model: LibvirtModel, promise: GuestPromise): [PromisePlan, PromisePlan] {
  const pass = { promises: [promise], ownership, cache: new ComparisonCache() };
  const first = planPass(model, pass);
  expect(checkPlan(first, { ...pass, observation: model.observe() })).toEqual([]);
  performPlan(model, first);
  const second = planPass(model, pass);
  const [before, after] = [first.items[0], second.items[0]];
  if (before === undefined || after === undefined) throw new Error("no plan");
  expect(after.steps).toEqual([]);
  return [before, after];
}

export const kinds = (item: PromisePlan) => item.steps.map((step) => step.kind);
