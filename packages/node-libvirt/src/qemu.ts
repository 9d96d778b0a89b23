/** libvirt forwards QMP commands unchanged and marks the guest as tainted. Source: `src/remote/qemu_protocol.x`. */
import type { CallOptions } from "./call-options.ts";
import { flags, int32, nullable, text } from "./codec.ts";
import { clientError } from "./errors.ts";
import { qemuProgram } from "./frame.ts";
import { type Domain, domainHandle } from "./handle.ts";
import { type Caller, procedure } from "./procedure.ts";

/** No flags are exposed, because the only one selects the human monitor (HMP) instead of QMP. */
const monitorFlags = flags({});

/** Takes a QMP command as JSON, and returns QEMU's raw response. */
export const monitorProcedure = procedure(
  "QEMU_DOMAIN_MONITOR_COMMAND",
  1,
  [domainHandle, text, monitorFlags],
  text,
  qemuProgram,
);

export const guestAgentProcedures = {
  /** Takes a command as JSON and a timeout in seconds, and returns the guest agent's raw response. */
  command: procedure(
    "QEMU_DOMAIN_AGENT_COMMAND",
    3,
    [domainHandle, text, int32, flags({})],
    nullable(text),
    qemuProgram,
  ),
} as const;

export interface QemuMonitor {
  /**
   * Runs a QMP command, such as `query-status`, and returns its result.
   * @throws LibvirtError `QEMU_REFUSED` with QEMU's reason, `DECODE` if the response is not JSON, or any error of a
   * call
   */
  execute(domain: Domain, command: string, args?: object, options?: CallOptions): Promise<unknown>;
}

/** Creates the QMP interface of a connection. Only `qemu:///` connections support it. */
export function qemuMonitor(caller: Caller): QemuMonitor {
  return {
    async execute(domain, command, args, options) {
      const line = JSON.stringify(args === undefined ? { execute: command } : { execute: command, arguments: args });
      return resultOf(command, await caller.call(monitorProcedure, [domain, line, undefined], options));
    },
  };
}

function resultOf(command: string, response: string): unknown {
  const errorContext = { procedure: monitorProcedure.name, sent: true };
  let reply: { readonly return?: unknown; readonly error?: { readonly desc?: unknown } } | null;
  try {
    reply = JSON.parse(response);
  } catch (cause) {
    throw clientError("DECODE", `${command}: QEMU's response is not JSON`, { ...errorContext, cause });
  }
  if (reply?.error !== undefined)
    throw clientError("QEMU_REFUSED", `${command}: ${String(reply.error.desc)}`, errorContext);
  return reply?.return;
}
