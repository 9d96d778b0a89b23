/** Turns promises, ownership and the hypervisor's state into ordered steps, without side effects. */
export * from "./applied-definition.ts";
export * from "./definition-record.ts";
export { settledDisks } from "./disk-drift.ts";
export * from "./explain.ts";
export { compareGuest, specRoot, statedText, withSync } from "./guest-comparison.ts";
export { baselineFormat } from "./guest-definition.ts";
export { canBeBuilt, guestIntent, volumePath } from "./guest-intent.ts";
export * from "./instance-request.ts";
export * from "./plan.ts";
export * from "./plan-check.ts";
export * from "./plan-types.ts";
export { checkRequest, parseRequest } from "./request-check.ts";
export * from "./step.ts";
export { keptDisks, statedTags } from "./tagged-devices.ts";
