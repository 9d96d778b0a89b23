import { AgentError } from "@berth/runtime/agent-error";
import { setAwakeTimeout } from "@berth/runtime/process/awake-timeout";

/** Resolves with the result of `work`, or rejects with HYPERVISOR_LOST after `ms`. The work is not canceled. */
export async function withDeadline<Result>(
  work: Promise<Result>,
  ms: number,
  message: string,
  onTimeout?: () => void,
): Promise<Result> {
  const { promise, reject } = Promise.withResolvers<never>();
  const timer = setAwakeTimeout(() => reject(new AgentError("HYPERVISOR_LOST", message)), ms);
  if (onTimeout !== undefined) promise.catch(onTimeout);
  try {
    return await Promise.race([work, promise]);
  } finally {
    clearInterval(timer);
    work.catch(() => {});
  }
}
