import type { GuestCall, GuestRequest, GuestTask } from "../guests/guest-calls.ts";

/** As for the commands that use these tasks, access to the socket is enough. */
const operatorTasks: readonly GuestTask["kind"][] = ["create-snapshot", "revert-snapshot", "delete-snapshot"];

const forTask = ({ task: { kind } }: { readonly task: GuestTask }) =>
  operatorTasks.includes(kind) ? undefined : `the task ${kind} opens or changes disks as root`;
const opensPath = "this call opens a path as root";
const none = () => undefined;

const reasons: { readonly [Call in GuestCall]: (request: GuestRequest<Call>) => string | undefined } = {
  planTask: forTask,
  snapshots: none,
  exportGuest: none,
  guestDetails: none,
  hostHas: ({ kind }) => (kind === "file" ? opensPath : undefined),
  keptDisks: none,
  imageUsers: () => opensPath,
};

/** Returns why a client of the API needs root's token for the call, or undefined if it does not. */
export function whyRootOnly<Call extends GuestCall>(call: Call, request: GuestRequest<Call>): string | undefined {
  return reasons[call](request);
}
