/**
 * Preloaded into an agent of any release, to count its function calls with V8's precise coverage. Responds to each
 * message from the parent with the calls of all threads since the previous one.
 */
import { BroadcastChannel, isMainThread, parentPort } from "node:worker_threads";
import { addCalls, CallCounter, type Calls } from "./call-counter.ts";

const counter = new CallCounter();
const channel = new BroadcastChannel("calls");

if (isMainThread) {
  let ofThreads: Calls = {};
  channel.onmessage = ({ data }) => {
    ofThreads = addCalls(ofThreads, data as Calls);
  };
  process.on("message", () => {
    process.send?.(addCalls(counter.take(), ofThreads));
    ofThreads = {};
  });
  process.channel?.unref();
} else if (parentPort !== null) {
  // A thread may be terminated as soon as it has responded, so it reports its calls before each response.
  const post = parentPort.postMessage.bind(parentPort);
  parentPort.postMessage = (...args: Parameters<typeof post>) => {
    channel.postMessage(counter.take());
    post(...args);
  };
}
channel.unref();
