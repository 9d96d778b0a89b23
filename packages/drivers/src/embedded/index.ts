export { embeddedOptionsPath } from "./embedded-options.ts";
export { type ExecutionEntry, monotonicMs, readExecutions } from "./execution-journal.ts";
export * from "./execution-overlap.ts";
export { addDefaultNetwork, bootNetworks, cutPower } from "./power.ts";
export { StateStore } from "./state-store.ts";
