/** Declares calls between agents. The names of calls and the fields of their schemas are part of the wire format. */
import type { AgentErrorCode } from "@berth/runtime/agent-error";
import type { z } from "zod";

export interface CallOptions {
  readonly timeoutMs: number;
  /** Fails the call early: once the peer is `down`, or once it is `lost`, which tolerates a short silence. */
  readonly endsIfPeer?: "down" | "lost";
  /** The call continues while this agent stops, so that a migration can end in order. */
  readonly outlastsStop?: true;
  /** The handler's messages call their host "it", so the caller's errors name the host, or why it was not reached. */
  readonly namesHost?: true;
  /** Codes that have a meaning of their own for the caller. A peer's error with one arrives as OPERATION_INVALID. */
  readonly reservedCodes?: readonly AgentErrorCode[];
}

type Declaration = readonly [request: z.ZodType, response: z.ZodType, options?: Partial<CallOptions>];
export type CallTable = Readonly<Record<string, readonly [z.ZodType, z.ZodType, CallOptions]>>;
export type RequestOf<Call extends Declaration> = z.infer<Call[0]>;
export type ResponseOf<Call extends Declaration> = z.infer<Call[1]>;

/** For migrations and for queries about a host. The timeout suits a call that is served from memory. */
export const hostCallDefaults: CallOptions = { timeoutMs: 5_000, outlastsStop: true, namesHost: true };
export const jobCallDefaults: CallOptions = { timeoutMs: 20_000, endsIfPeer: "down" };

export function declareCalls<const Calls extends Readonly<Record<string, Declaration>>>(
  defaults: CallOptions,
  calls: Calls,
): { readonly [Name in keyof Calls]: readonly [Calls[Name][0], Calls[Name][1], CallOptions] } {
  const entries = Object.entries(calls).map(([name, [request, response, options]]) => [
    name,
    [request, response, { ...defaults, ...options }],
  ]);
  return Object.fromEntries(entries);
}
