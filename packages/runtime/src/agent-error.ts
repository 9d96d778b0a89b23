/** Stable codes of {@link AgentError}; the messages are free to change. */
export type AgentErrorCode =
  | "CONFIG_INVALID"
  /** No hypervisor of this type is reachable; the message includes libvirt's reason. */
  | "HYPERVISOR_UNREACHABLE"
  /** The connection to the hypervisor was lost or timed out. */
  | "HYPERVISOR_LOST"
  | "NOT_FOUND"
  /** The operation is invalid in the current state, such as resuming a domain that is off. */
  | "OPERATION_INVALID"
  /** The XML is malformed or not supported by this hypervisor. */
  | "XML_INVALID"
  /** The hypervisor refused or failed for another reason, stated in the message. */
  | "OPERATION_FAILED"
  /** The change cannot be applied in the guest's current state. It is deferred, not failed. */
  | "CHANGE_WAITS"
  | "ABORTED"
  /** A state file is corrupt. It is left untouched. */
  | "STATE_FILE_CORRUPT"
  /** A state file cannot be read or written: permissions, a wrong path, a full disk. */
  | "STATE_FILE_UNAVAILABLE"
  | "STATE_FILE_LOCKED"
  /** The protocol's store is damaged. What remains may be an older state, so none of it is used. */
  | "STORE_CORRUPT"
  /** The store is intact, but was rolled back or restored, so it may lack votes that this host cast later. */
  | "STORE_SET_BACK"
  | "STORE_LOCKED"
  /** The store cannot be read or written: permissions, a full or failing disk. Its content may be intact. */
  | "STORE_UNAVAILABLE"
  /** The store was written by a release with a different schema. */
  | "STORE_SCHEMA"
  /** A batch may not have reached the disk; the process must exit and reopen the store. */
  | "STORE_WRITE_FAILED"
  | "STORE_CLOSED"
  /** This machine's two clocks disagree in a way that suspend does not explain, or a clock went backward. */
  | "CLOCK_UNUSABLE"
  /** The dead-man's file in tmpfs cannot be replaced. */
  | "DEAD_MAN_FEED_FAILED"
  /** This host belongs to no fleet, or (FLEET_EXISTS) already belongs to one. */
  | "FLEET_ABSENT"
  | "FLEET_EXISTS"
  /** A member list, token or fleet file has an invalid signature, serial number or format. */
  | "FLEET_INVALID"
  /** The token was used, revoked, has expired, or belongs to another fleet. */
  | "TOKEN_REFUSED"
  | "AGENT_UNREACHABLE"
  /** The command is unsafe, would cause an outage, or conflicts with a hold. */
  | "REFUSED"
  /** A guest command is ambiguous, or (POLICY_INVALID) would result in a policy with errors. */
  | "USAGE"
  | "POLICY_INVALID"
  /** A field that the schema leaves to a later check is invalid. The API reports it like a failure of the schema. */
  | "FIELD_INVALID"
  /** The command must be run on another host. */
  | "ELSEWHERE"
  /** The agent refuses this caller. */
  | "NOT_AUTHORISED";

/** Distinguishes errors that share a released code. Conditions are sent to peers and API clients. */
const errorConditions = [
  /** A peer's release lacks the RPC call. */
  "CALL_UNKNOWN",
  /** The agent's release lacks the API route, or (FIELD_UNKNOWN) a field or command in the request. */
  "ROUTE_UNKNOWN",
  "FIELD_UNKNOWN",
  "FLEET_KEY_ABSENT",
  /** The guest has another job. Nothing was changed, so the request can be repeated. */
  "JOB_CONFLICT",
  /** A guest command's plan is no longer the one that was confirmed. Nothing was changed. */
  "PLAN_CHANGED",
  /** The request was sent, but its deadline has passed. The agent may only be busy. */
  "RESPONSE_LATE",
] as const;

export type ErrorCondition = (typeof errorConditions)[number];

/** Returns the condition of an error or a response, unless only a later release knows it. */
export function conditionOf(error: unknown): ErrorCondition | undefined {
  return errorConditions.find((known) => known === (error as { condition?: unknown } | undefined)?.condition);
}

export class AgentError extends Error {
  readonly code: AgentErrorCode;
  /** What the operator can do, as an imperative clause. */
  readonly remedy?: string;
  readonly condition?: ErrorCondition;

  constructor(
    code: AgentErrorCode,
    message: string,
    options: {
      readonly cause?: unknown;
      readonly remedy?: string;
      readonly condition?: ErrorCondition | undefined;
    } = {},
  ) {
    super(message, "cause" in options ? { cause: options.cause } : undefined);
    this.name = "AgentError";
    this.code = code;
    if (options.remedy !== undefined) this.remedy = options.remedy;
    if (options.condition !== undefined) this.condition = options.condition;
  }
}

export { reasonOf } from "@berth/model/reason-of";
