/** Loaded into the test's agents. Sends each step of a job to the test, and holds the job until the test hangs up. */
import { subscribe } from "node:diagnostics_channel";
import { connect } from "node:net";

subscribe("berth:job-step", (message) => {
  const { waits, ...step } = message as { waits: Promise<unknown>[] };
  const socket = connect(process.env.TEST_GATE ?? "").on("error", () => {});
  socket.resume().write(`${JSON.stringify(step)}\n`);
  waits.push(new Promise((resolve) => socket.on("close", resolve)));
});
