/** From what the SDK throws to the errors of this package, in the cloud's own words. */
import { AgentError, reasonOf } from "@berth/runtime/agent-error";

/** The code that EC2 gives an error, such as `IdempotentParameterMismatch`; empty for anything else. */
export function codeOf(error: unknown): string {
  const cause = error instanceof AgentError ? error.cause : error;
  return cause instanceof Error ? cause.name : "";
}

/** Errors of the connection: the next pass opens another one. */
const lost = /^(?:TimeoutError|NetworkingError|ServiceUnavailable|Unavailable|InternalError|InternalFailure)$/;
const socketFault = /ECONNREFUSED|ECONNRESET|EPIPE|ENOTFOUND|EAI_AGAIN|ETIMEDOUT|EHOSTUNREACH|socket hang up/;
const noCredentials =
  /^(?:CredentialsProviderError|AuthFailure|InvalidClientTokenId|SignatureDoesNotMatch|RequestExpired|ExpiredToken.*)$/;

/** EC2 answers an expired session token with `RequestExpired`. */
export function isCredentialsRefusal(error: unknown): boolean {
  return noCredentials.test(codeOf(error));
}

export function isThrottled(error: unknown): boolean {
  return /^(?:RequestLimitExceeded|RequestResourceCountExceeded|Throttling)/.test(codeOf(error));
}

/** The cloud rejected the request itself, so it did not carry it out. */
export function isClientError(error: unknown): boolean {
  const cause = error instanceof AgentError ? error.cause : error;
  const status = (cause as { $metadata?: { httpStatusCode?: number } } | undefined)?.$metadata?.httpStatusCode ?? 0;
  return status >= 400 && status < 500;
}

/** What clouds answer that do not know a call, or its parameters. */
export function isUnknownCall(error: unknown): boolean {
  return /^(?:InvalidAction|InvalidParameter|InvalidFilter|Unknown|Unsupported|NotImplemented)/.test(codeOf(error));
}

/** By call and error code. */
const remedies: Readonly<Record<string, string>> = {
  "StopInstances OperationNotPermitted": "turn off the instance's stop protection (DisableApiStop)",
  "StopInstances UnsupportedOperation": "an instance that cannot be stopped can only run or be deleted",
  "TerminateInstances OperationNotPermitted": "turn off the instance's termination and stop protection",
};

/** @param what the call that failed, such as `RunInstances` */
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
  if (lost.test(code) || socketFault.test(`${fault} ${reason}`)) {
    return new AgentError("HYPERVISOR_LOST", `${place} did not answer ${what}: ${reason}`, { cause: error });
  }
  if (code === "AbortError") return new AgentError("ABORTED", `${what} was aborted`, { cause: error });
  const remedy = code === "UnauthorizedOperation" ? `allow ec2:${what} for this account` : remedies[`${what} ${code}`];
  const details = { cause: error, ...(remedy !== undefined && { remedy }) };
  return new AgentError("OPERATION_FAILED", `${what} was refused: ${reason} (${code})`, details);
}
