/** Draws and parses steps. */
import type { Random } from "../../support/random.ts";
import type { Model } from "../oracle/model.ts";
import { backupSteps } from "./backup-steps.ts";
import { diskSteps } from "./disk-steps.ts";
import { faultSteps } from "./fault-steps.ts";
import { guestSteps } from "./guest-steps.ts";
import { maintenanceSteps } from "./maintenance-steps.ts";
import { membershipSteps } from "./membership-steps.ts";
import { policySteps } from "./policy-steps.ts";
import { replicaSteps } from "./replica-steps.ts";
import { applies, isSensible, type Step, stepsOf, stepText } from "./step.ts";

/** Recovery follows this order, so that hosts are back before their guests are started. */
export const stepKinds = [
  faultSteps,
  membershipSteps,
  replicaSteps,
  maintenanceSteps,
  guestSteps,
  diskSteps,
  backupSteps,
  policySteps,
].flat();
const allSteps = stepKinds.flatMap(stepsOf);
const stepsByText = new Map(allSteps.map((step) => [stepText(step), step]));

export function parseStep(text: string): Step {
  const step = stepsByText.get(text);
  if (step === undefined) throw new Error(`"${text}" is not a step; test/lifetime/steps declares them`);
  return step;
}

/** One step in ten ignores whether it makes sense. Steps tend to stay with one guest, so that features meet. */
export function drawStep(random: Random, model: Model, lastGuest: string | undefined): Step {
  const isBlind = random.chance(0.1);
  const possible = allSteps.filter((step) => applies(step, model) && (isBlind || isSensible(step, model)));
  const groups = [...Map.groupBy(possible, ({ kind }) => kind)];
  const steps = random.pick(
    groups.flatMap(([{ weight }, group]) => Array<Step[]>(Math.round(10 * weight)).fill(group)),
  );
  const related = steps.filter(({ values }) => values.guest === lastGuest);
  return random.pick(related.length > 0 && random.chance(0.6) ? related : steps);
}

export function nextRecovery(model: Model): Step | undefined {
  return allSteps.find((step) => step.kind.isRecovery && applies(step, model) && isSensible(step, model));
}
