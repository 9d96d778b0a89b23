import type { OperatorCommand } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";

/** A drain is not among them, because it must also work on a host whose disk is failing. */
const lastingKinds: readonly OperatorCommand["kind"][] = ["undrain", "cordon", "uncordon"];
/** Must be shorter than the 5 s timeout of the local API. */
const storeTimeoutMs = 4_000;

/**
 * Waits until a command that must outlast a power failure is on this host's disk.
 * @throws AgentError if the disk is too slow
 */
export async function awaitStored(
  protocol: { stored(): Promise<boolean> },
  steps: readonly OperatorCommand[],
): Promise<void> {
  const step = steps.find(({ kind }) => lastingKinds.includes(kind));
  if (step === undefined) return;
  const timeout = Promise.withResolvers<false>();
  const timer = setTimeout(timeout.resolve, storeTimeoutMs, false);
  const isStored = await Promise.race([protocol.stored(), timeout.promise]).finally(() => clearTimeout(timer));
  if (!isStored)
    throw new AgentError(
      "OPERATION_FAILED",
      `the ${step.kind} has not reached this host's disk within ${storeTimeoutMs / 1_000} s, so a power failure may undo it`,
      { remedy: "check the disk of the state directory; repeating the command is safe" },
    );
}
