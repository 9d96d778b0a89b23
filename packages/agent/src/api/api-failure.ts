import { AgentError, type AgentErrorCode, type ErrorCondition, reasonOf } from "@berth/runtime/agent-error";

/** The `error` object in the body of a non-2xx response. */
export interface ApiFailure {
  readonly code: string;
  readonly message: string;
  readonly remedy?: string;
  readonly condition?: ErrorCondition;
}

export class RefusedRequest extends Error {
  readonly status: number;
  readonly failure: ApiFailure;

  constructor(
    status: number,
    code: AgentErrorCode,
    message: string,
    details: Pick<ApiFailure, "remedy" | "condition"> = {},
  ) {
    super(message);
    this.name = "RefusedRequest";
    this.status = status;
    this.failure = { code, message, ...details };
  }
}

/** HTTP status per `AgentError` code. Codes that are not listed are internal errors (500). */
const statusOf: Partial<Record<AgentErrorCode, number>> = {
  NOT_FOUND: 404,
  OPERATION_INVALID: 409,
  REFUSED: 409,
  USAGE: 400,
  FIELD_INVALID: 400,
  POLICY_INVALID: 409,
  ELSEWHERE: 409,
  AGENT_UNREACHABLE: 503,
  NOT_AUTHORISED: 403,
};

export function failureOf(error: unknown): { readonly status: number; readonly failure: ApiFailure } {
  if (error instanceof RefusedRequest) return { status: error.status, failure: error.failure };
  if (error instanceof AgentError) {
    const { code, remedy, condition } = error;
    const failure = {
      code: code === "FIELD_INVALID" ? "OPERATION_INVALID" : code,
      message: reasonOf(error),
      ...(remedy === undefined ? {} : { remedy }),
      ...(condition && { condition }),
    };
    return { status: statusOf[code] ?? 500, failure };
  }
  return { status: 500, failure: { code: "OPERATION_FAILED", message: `the agent failed: ${reasonOf(error)}` } };
}
