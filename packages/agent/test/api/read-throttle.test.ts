import type { IncomingMessage, ServerResponse } from "node:http";
import { expect, it } from "vitest";
import { createReadThrottle } from "../../src/api/start-api.ts";

it("yields to the event loop between read requests, and serves POST requests first", async () => {
  const throttle = createReadThrottle();
  const done: string[] = [];
  const handler = throttle(({ url = "" }) => void done.push(url));
  const send = (method: string, url: string) => handler({ method, url } as IncomingMessage, {} as ServerResponse);
  for (const url of ["a", "b", "c"]) send("GET", url);
  send("POST", "order");
  const work = () => {
    done.push("agent");
    if (!done.includes("c")) setImmediate(work);
  };
  setImmediate(work);
  await expect.poll(() => done).toContain("c");
  expect(done[0]).toBe("order");
  expect(done.join(" ")).toMatch(/a .*agent.* b .*agent.* c/);
});
