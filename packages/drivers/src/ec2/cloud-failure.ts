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
  /^(?:CredentialsProviderError|AuthFailure|InvalidClientTokenId|SignatureDoesNotMatch|ExpiredToken.*)$/;

/** @param what the call that failed, such as `RunInstances` */
export function cloudFailure(what: string, place: string, error: unknown): AgentError {
  if (error instanceof AgentError) return error;
  const code = codeOf(error);
  const reason = reasonOf(error) || String((error as NodeJS.ErrnoException).code ?? code);
  if (noCredentials.test(code)) {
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
  return new AgentError("OPERATION_FAILED", `${what} was refused: ${reason} (${code})`, { cause: error });
}
