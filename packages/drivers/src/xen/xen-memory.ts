import { freemem } from "node:os";
import type { GuestMemory } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import type { XenDomain } from "./xl.ts";

/**
 * Computes the memory available to guests from the output of `xl info`. Linux sees only dom0's share. Unless `dom0_mem`
 * fixes that share, dom0 starts with all memory and gives some up for each guest that starts.
 * @param spareKib memory that dom0 could give up
 * @throws AgentError OPERATION_FAILED
 */
export function guestMemory(info: string, guests: readonly XenDomain[], spareKib = freemem() / 1024): GuestMemory {
  const freeMib = /^free_memory\s*: (\d+)$/m.exec(info)?.[1];
  if (freeMib === undefined) throw new AgentError("OPERATION_FAILED", "xl info: it names no free_memory");
  const isFixed = /^xen_commandline\s*:.*\bdom0[_-]mem=/m.test(info);
  const freeKib = Number(freeMib) * 1024 + (isFixed ? 0 : Math.floor(spareKib));
  return { freeKib, totalKib: guests.reduce((sum, { memoryKib }) => sum + memoryKib, freeKib) };
}
