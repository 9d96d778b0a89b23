import { AgentError, type AgentErrorCode } from "@berth/runtime/agent-error";
import { libvirtDaemon } from "@berth/runtime/process/libvirt-daemon";
import { LibvirtError } from "node-libvirt";

/** Messages keep libvirt's own text, which matches libvirt's log and can be searched for. */
const codes: Readonly<Record<string, AgentErrorCode>> = {
  VIR_ERR_NO_DOMAIN: "NOT_FOUND",
  VIR_ERR_NO_NETWORK: "NOT_FOUND",
  VIR_ERR_NO_STORAGE_POOL: "NOT_FOUND",
  VIR_ERR_NO_STORAGE_VOL: "NOT_FOUND",
  VIR_ERR_OPERATION_INVALID: "OPERATION_INVALID",
  VIR_ERR_XML_ERROR: "XML_INVALID",
  VIR_ERR_XML_DETAIL: "XML_INVALID",
  VIR_ERR_XML_INVALID_SCHEMA: "XML_INVALID",
  INVALID_URI: "HYPERVISOR_UNREACHABLE",
  CONNECT_FAILED: "HYPERVISOR_UNREACHABLE",
  AUTH_UNSUPPORTED: "HYPERVISOR_UNREACHABLE",
  CONNECTION_LOST: "HYPERVISOR_LOST",
  CONNECTION_CLOSED: "HYPERVISOR_LOST",
  KEEPALIVE_TIMEOUT: "HYPERVISOR_LOST",
  DEADLINE: "HYPERVISOR_LOST",
  PROTOCOL: "HYPERVISOR_LOST",
  DECODE: "HYPERVISOR_LOST",
  ABORTED: "ABORTED",
};

/** Errors that do not come from libvirt are bugs and are rethrown. */
export function libvirtFailure(error: unknown): AgentError {
  if (error instanceof AgentError) return error;
  if (!(error instanceof LibvirtError)) throw error;
  return new AgentError(codes[error.code] ?? "OPERATION_FAILED", error.message, { cause: error });
}

/** Converts a failure to connect to HYPERVISOR_UNREACHABLE, whatever libvirt's code is. */
export function unreachable(uri: string, error: unknown): AgentError {
  if (!(error instanceof LibvirtError)) throw error;
  const daemon = libvirtDaemon(/^[a-z]*/.exec(uri)?.[0]);
  const remedy = {
    CONNECT_FAILED: `start ${daemon}, or set the URI of this type in the configuration`,
    DEADLINE: `restart ${daemon}; guests keep running`,
  }[error.code];
  return new AgentError("HYPERVISOR_UNREACHABLE", `${uri}: ${error.message}`, {
    cause: error,
    ...(remedy !== undefined && { remedy }),
  });
}

export function isLibvirtCode(error: unknown, ...wanted: readonly string[]): boolean {
  return error instanceof LibvirtError && wanted.includes(error.code);
}

/** Whether the driver rejected an unknown flag. The call then had no effect, and can be retried without the flag. */
export function isUnknownFlag(error: unknown): boolean {
  return isLibvirtCode(error, "VIR_ERR_INVALID_ARG") && /unsupported flags/.test((error as Error).message);
}

/** Whether the daemon itself returned this error, which means that the connection works. */
export function isDaemonError(error: unknown): error is LibvirtError {
  return error instanceof LibvirtError && error.libvirt !== undefined;
}
