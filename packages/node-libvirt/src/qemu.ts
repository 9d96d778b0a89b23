/**
 * The program of libvirt's QEMU driver: commands for the monitor of a guest's own QEMU (QMP). libvirt passes them on unread, and marks
 * the guest as tainted from then on. Numbers: libvirt's `src/remote/qemu_protocol.x`.
 */
import type { CallOptions } from "./call-options.ts";
import { flags, int32, nullable, text } from "./codec.ts";
import { clientError } from "./errors.ts";
import { qemuProgram } from "./frame.ts";
import { type Domain, domainHandle } from "./handle.ts";
import { type Caller, procedure } from "./procedure.ts";

/** No flag: with one, the command would be for people's monitor, not for programs'. */
const monitorFlags = flags({});

/** Takes the command as JSON, and returns QEMU's answer as it stands. */
export const monitorProcedure = procedure(
  "QEMU_DOMAIN_MONITOR_COMMAND",
  1,
  [domainHandle, text, monitorFlags],
  text,
  qemuProgram,
);

/** The methods of `connection.guestAgent`. */
export const guestAgentProcedures = {
  /** Takes a command as JSON and the seconds to wait, and returns the guest agent's answer as it stands. */
  command: procedure(
    "QEMU_DOMAIN_AGENT_COMMAND",
    3,
    [domainHandle, text, int32, flags({})],
    nullable(text),
    qemuProgram,
  ),
} as const;

/** What can be asked of one guest's QEMU. */
export interface QemuMonitor {
  /**
   * One command of QMP, such as `query-status`; the value that it returns.
   * @throws LibvirtError `QEMU_REFUSED` with QEMU's own reason; `DECODE` when the answer is no JSON; what any call throws
   */
  execute(domain: Domain, command: string, args?: object, options?: CallOptions): Promise<unknown>;
}

/** The monitors of the guests of one connection. Only connections to `qemu:///` have them. */
export function qemuMonitor(caller: Caller): QemuMonitor {
  return {
    async execute(domain, command, args, options) {
      const line = JSON.stringify(args === undefined ? { execute: command } : { execute: command, arguments: args });
      return resultOf(command, await caller.call(monitorProcedure, [domain, line, undefined], options));
    },
  };
}

function resultOf(command: string, answer: string): unknown {
  const about = { procedure: monitorProcedure.name, sent: true };
  let reply: { readonly return?: unknown; readonly error?: { readonly desc?: unknown } } | null;
  try {
    reply = JSON.parse(answer);
  } catch (cause) {
    throw clientError("DECODE", `${command}: QEMU's response is not JSON`, { ...about, cause });
  }
  if (reply?.error !== undefined) throw clientError("QEMU_REFUSED", `${command}: ${String(reply.error.desc)}`, about);
  return reply?.return;
}
