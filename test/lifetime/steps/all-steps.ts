/** Lists and parses steps. */
import type { Model } from "../oracle/model.ts";
import { backupSteps } from "./backup-steps.ts";
import { diskSteps } from "./disk-steps.ts";
import { faultSteps } from "./fault-steps.ts";
import { formerGuestSteps } from "./former-guest-steps.ts";
import { guestSteps } from "./guest-steps.ts";
import { maintenanceSteps } from "./maintenance-steps.ts";
import { manualSteps } from "./manual-steps.ts";
import { membershipSteps } from "./membership-steps.ts";
import { policySteps } from "./policy-steps.ts";
import { questionSteps } from "./question-steps.ts";
import { renameSteps } from "./rename-steps.ts";
import { replicaSteps } from "./replica-steps.ts";
import { restoreSteps } from "./restore-steps.ts";
import { applies, isSensible, type Step, stepsOf, stepText } from "./step.ts";

/** Recovery follows this order, so that hosts are back before their guests are started. */
export const stepKinds = [
  faultSteps,
  membershipSteps,
  replicaSteps,
  maintenanceSteps,
  guestSteps,
  diskSteps,
  manualSteps,
  renameSteps,
  backupSteps,
  restoreSteps,
  formerGuestSteps,
  policySteps,
  questionSteps,
].flat();
export const allSteps = stepKinds.flatMap(stepsOf);
const stepsByText = new Map(allSteps.map((step) => [stepText(step), step]));

export function parseStep(text: string): Step {
  const step = stepsByText.get(text);
  if (step === undefined) throw new Error(`"${text}" is not a step; test/lifetime/steps declares them`);
  return step;
}

export function nextRecovery(model: Model): Step | undefined {
  return allSteps.find((step) => step.kind.isRecovery && applies(step, model) && isSensible(step, model));
}
