import { libvirtErrorNames } from "./error-names.ts";

/** Codes of errors that the client detects. Errors from the daemon have libvirt's `VIR_ERR_...` names. */
export type ClientErrorCode =
  | "INVALID_URI"
  | "CONNECT_FAILED"
  | "AUTH_UNSUPPORTED"
  | "CONNECTION_LOST"
  | "CONNECTION_CLOSED"
  | "KEEPALIVE_TIMEOUT"
  | "DEADLINE"
  | "ABORTED"
  | "PROTOCOL"
  | "DECODE"
  | "ENCODE"
  | "QEMU_REFUSED";

export interface LibvirtErrorNumbers {
  /** The `virErrorNumber`. */
  readonly code: number;
  /** The `virErrorDomain`, which is the libvirt subsystem that raised the error. */
  readonly domain: number;
  /** The `virErrorLevel`: 1 for a warning, 2 for an error. */
  readonly level: number;
}

export interface LibvirtErrorInit {
  readonly cause?: unknown;
  readonly libvirt?: LibvirtErrorNumbers;
  readonly procedure?: string | undefined;
  readonly sent?: boolean;
}

/** The error type for all runtime failures in this package. Invalid arguments cause a `TypeError` instead. */
export class LibvirtError extends Error {
  override readonly name = "LibvirtError";
  /** Stable error code: libvirt's name, such as `VIR_ERR_NO_DOMAIN`, or a {@link ClientErrorCode}. */
  readonly code: string;
  /** Set if the error came from the daemon. */
  readonly libvirt: LibvirtErrorNumbers | undefined;
  /** The remote procedure, such as `DOMAIN_CREATE_WITH_FLAGS`. */
  readonly procedure: string | undefined;
  /** Whether the request was written to the socket. If so, and libvirt did not reply, its effect is unknown. */
  readonly sent: boolean;

  constructor(code: string, message: string, init: LibvirtErrorInit = {}) {
    super(message, "cause" in init ? { cause: init.cause } : undefined);
    this.code = code;
    this.libvirt = init.libvirt;
    this.procedure = init.procedure;
    this.sent = init.sent ?? false;
  }
}

export function clientError(code: ClientErrorCode, message: string, init?: LibvirtErrorInit): LibvirtError {
  return new LibvirtError(code, message, init);
}

/** Creates the error for an error reply. A number that is not in the table becomes `VIR_ERR_<number>`. */
export function errorFromLibvirt(numbers: LibvirtErrorNumbers, message: string, procedure: string): LibvirtError {
  const code = libvirtErrorNames[numbers.code] ?? `VIR_ERR_${numbers.code}`;
  return new LibvirtError(code, message, { libvirt: numbers, procedure, sent: true });
}
