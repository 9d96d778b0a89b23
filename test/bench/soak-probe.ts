/**
 * Preloaded into the agents and dead-man processes of the soak test. Responds to each message from the parent with the
 * main thread's live heap size and the size of its compiled code, in bytes.
 */
import { getHeapCodeStatistics } from "node:v8";
import { isMainThread } from "node:worker_threads";

if (isMainThread) {
  process.on("message", () => {
    globalThis.gc?.({ type: "major", execution: "sync", flavor: "last-resort" });
    const { heapUsed, external } = process.memoryUsage();
    process.send?.({ all: heapUsed + external, code: getHeapCodeStatistics().code_and_metadata_size });
  });
  process.on("disconnect", () => process.kill(process.pid, "SIGTERM"));
  process.channel?.unref();
}
