import { AgentError } from "@berth/runtime/agent-error";

/** A deadline passes in steps, and what a step comes late is not counted: the answer may have waited for this process. */
const stepMs = 250;
/** But none is put off beyond this: the protocol gives an act up at 60 s. */
const putOffMaxMs = 30_000;

/** The result, or HYPERVISOR_LOST once it was listened for during `ms`; what was begun goes on unheard. */
export async function withDeadline<Result>(work: Promise<Result>, ms: number, message: string): Promise<Result> {
  const { promise, reject } = Promise.withResolvers<never>();
  const lastMs = performance.now() + Math.max(ms, putOffMaxMs);
  let leftMs = ms;
  const timer = setInterval(() => {
    leftMs -= stepMs;
    if (leftMs <= 0 || performance.now() >= lastMs) reject(new AgentError("HYPERVISOR_LOST", message));
  }, stepMs);
  try {
    return await Promise.race([work, promise]);
  } finally {
    clearInterval(timer);
    work.catch(() => {});
  }
}
