import { AgentError } from "@berth/runtime/agent-error";

/** Deadlines count down in steps, which omits event loop delays: the response may have waited for this process. */
const stepMs = 250;
/** Limit on how far event loop delays can extend a deadline: the protocol abandons an action at 60 s. */
const extendedMaxMs = 30_000;

/** Resolves with the result of `work`, or rejects with HYPERVISOR_LOST after `ms`. The work is not canceled. */
export async function withDeadline<Result>(work: Promise<Result>, ms: number, message: string): Promise<Result> {
  const { promise, reject } = Promise.withResolvers<never>();
  const lastMs = performance.now() + Math.max(ms, extendedMaxMs);
  let remainingMs = ms;
  const timer = setInterval(() => {
    remainingMs -= stepMs;
    if (remainingMs <= 0 || performance.now() >= lastMs) reject(new AgentError("HYPERVISOR_LOST", message));
  }, stepMs);
  try {
    return await Promise.race([work, promise]);
  } finally {
    clearInterval(timer);
    work.catch(() => {});
  }
}
