import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { expect, it, onTestFinished, vi } from "vitest";
import { ApiFixture } from "./api-fixture.ts";

it("serves a request although the agent stalls between accepting and reading it", async () => {
  const fixture = new ApiFixture();
  await fixture.serve();
  const stall = vi.fn(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5_500));
  subscribe("net.server.socket", stall);
  onTestFinished(() => void unsubscribe("net.server.socket", stall));
  const response = await fixture.rawBytes("GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  expect(stall).toHaveBeenCalledOnce();
  expect(response).toMatch(/^HTTP\/1.1 200 /);
}, 60_000);
