/** Lets the code that runs a job's step account for every tool that the step starts, however deep in its calls. */
import { AsyncLocalStorage } from "node:async_hooks";

export interface ToolSupervisor {
  /**
   * Called with a new process group before its program is executed.
   * @returns a function to call once nothing waits for the program any more
   * @throws to keep the program from being executed
   */
  admit(pid: number): () => void;
}

const scopes = new AsyncLocalStorage<{ supervisor: ToolSupervisor | undefined }>();

/** Timers and callbacks that `work` leaves behind inherit its context, so the supervision ends when `work` does. */
export async function withToolSupervisor<Result>(
  supervisor: ToolSupervisor | undefined,
  work: () => Promise<Result>,
): Promise<Result> {
  const scope = { supervisor };
  try {
    return await scopes.run(scope, work);
  } finally {
    scope.supervisor = undefined;
  }
}

export function toolSupervisor(): ToolSupervisor | undefined {
  return scopes.getStore()?.supervisor;
}
