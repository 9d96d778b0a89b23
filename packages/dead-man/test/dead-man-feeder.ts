/** A fake agent that keeps extending the dead-man's deadline. Arguments: run directory, lease in ms, guests as JSON. */
import { argv } from "node:process";
import { after } from "@berth/claims";
import { openHostClock, readBootId } from "@berth/runtime/clock/host-clock";
import { openDeadManLink } from "../src/file-link.ts";

const [runDir = "", fenceMs = "", guests = "[]"] = argv.slice(2);
const bootId = readBootId();
const clock = await openHostClock();
const link = openDeadManLink(runDir, bootId);
function feed(): void {
  const deadline = after(clock.now(), Number(fenceMs));
  link.writeFeed({ bootId, deadline, killMs: 5_000, stopMs: 10_000, pollMs: 50, guests: JSON.parse(guests) });
}
feed();
setInterval(feed, 100);
