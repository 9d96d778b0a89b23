import type { IncomingMessage, ServerResponse } from "node:http";
import { expect, it } from "vitest";
import { oneEachTurn } from "../../src/api/one-each-turn.ts";

it("yields to the event loop between read requests, and serves POST requests first", async () => {
  const inTurn = oneEachTurn();
  const done: string[] = [];
  const answering = inTurn(({ url = "" }) => void done.push(url));
  const ask = (method: string, url: string) => answering({ method, url } as IncomingMessage, {} as ServerResponse);
  for (const url of ["a", "b", "c"]) ask("GET", url);
  ask("POST", "order");
  const work = () => {
    done.push("agent");
    if (!done.includes("c")) setImmediate(work);
  };
  setImmediate(work);
  await expect.poll(() => done).toContain("c");
  expect(done[0]).toBe("order");
  expect(done.join(" ")).toMatch(/a .*agent.* b .*agent.* c/);
});
