import { syncBuiltinESMExports } from "node:module";
import net from "node:net";
import { expect, test, vi } from "vitest";
import { ownLoopback } from "../../../test/support/loopback.ts";
import { probeLink } from "../src/volumes/link-probe.ts";

test("a link works if both ends probe it, and not if one end is silent", async () => {
  const [a, b] = [ownLoopback(), ownLoopback()];
  expect(await Promise.all([probeLink(a, b, 7_400), probeLink(b, a, 7_400)])).toEqual([true, true]);
  expect(await probeLink(a, b, 7_400, 300)).toBe(false);
});

test("survives an error of a connection that it has given up", async () => {
  const socket = new net.Socket();
  const connect = vi.spyOn(net, "connect").mockReturnValue(socket);
  syncBuiltinESMExports();
  try {
    expect(await probeLink("127.0.0.1", "127.0.0.2", 0, 20)).toBe(false);
  } finally {
    connect.mockRestore();
    syncBuiltinESMExports();
  }
  expect(() => socket.emit("error", new Error("connect ECONNREFUSED"))).not.toThrow();
});
