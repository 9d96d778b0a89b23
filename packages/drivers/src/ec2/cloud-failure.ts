import { AgentError, reasonOf } from "@berth/runtime/agent-error";

/** The code that EC2 gives an error, such as `IdempotentParameterMismatch`; empty for anything else. */
export function codeOf(error: unknown): string {
  const cause = error instanceof AgentError ? error.cause : error;
  return cause instanceof Error ? cause.name : "";
}

/** Error codes that count as a lost connection. The next convergence run connects again. */
const connectionLostCodes =
  /^(?:TimeoutError|NetworkingError|ServiceUnavailable|Unavailable|InternalError|InternalFailure)$/;
const socketFault = /ECONNREFUSED|ECONNRESET|EPIPE|ENOTFOUND|EAI_AGAIN|ETIMEDOUT|EHOSTUNREACH|socket hang up/;
const noCredentials =
  /^(?:CredentialsProviderError|AuthFailure|InvalidClientTokenId|SignatureDoesNotMatch|RequestExpired|ExpiredToken.*)$/;

/** Whether the credentials were rejected. EC2 reports an expired session token as `RequestExpired`. */
export function isCredentialsRefusal(error: unknown): boolean {
  return noCredentials.test(codeOf(error));
}

export function isThrottled(error: unknown): boolean {
  return /^(?:RequestLimitExceeded|RequestResourceCountExceeded|Throttling)/.test(codeOf(error));
}

/** Whether the cloud rejected the request with a 4xx status, and so did not execute it. */
export function isClientError(error: unknown): boolean {
  const cause = error instanceof AgentError ? error.cause : error;
  const status = (cause as { $metadata?: { httpStatusCode?: number } } | undefined)?.$metadata?.httpStatusCode ?? 0;
  return status >= 400 && status < 500;
}

export function isUnknownCall(error: unknown): boolean {
  return /^(?:InvalidAction|InvalidParameter|InvalidFilter|Unknown|Unsupported|NotImplemented)/.test(codeOf(error));
}

const remedies: Readonly<Record<string, string>> = {
  "StopInstances OperationNotPermitted": "turn off the instance's stop protection (DisableApiStop)",
  "StopInstances UnsupportedOperation": "an instance that cannot be stopped can only run or be deleted",
  "TerminateInstances OperationNotPermitted": "turn off the instance's termination and stop protection",
};

export function cloudFailure(what: string, place: string, error: unknown): AgentError {
  if (error instanceof AgentError) return error;
  const code = codeOf(error);
  const reason = reasonOf(error) || String((error as NodeJS.ErrnoException).code ?? code);
  if (isCredentialsRefusal(error)) {
    return new AgentError("HYPERVISOR_UNREACHABLE", `${place} rejected this host's credentials: ${reason}`, {
      cause: error,
      remedy:
        "give it credentials where the AWS SDK looks for them: a profile, AWS_ACCESS_KEY_ID, or the role of an instance",
    });
  }
  const { code: fault = "" } = error as NodeJS.ErrnoException;
  if (connectionLostCodes.test(code) || socketFault.test(`${fault} ${reason}`)) {
    return new AgentError("HYPERVISOR_LOST", `${place} did not answer ${what}: ${reason}`, { cause: error });
  }
  if (code === "AbortError") return new AgentError("ABORTED", `${what} was aborted`, { cause: error });
  const remedy = code === "UnauthorizedOperation" ? `allow ec2:${what} for this account` : remedies[`${what} ${code}`];
  const details = { cause: error, ...(remedy !== undefined && { remedy }) };
  return new AgentError("OPERATION_FAILED", `${what} was refused: ${reason} (${code})`, details);
}
