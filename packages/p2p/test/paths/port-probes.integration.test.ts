import { once } from "node:events";
import { connect } from "node:net";
import { expect, it } from "vitest";
import { Fleet } from "../../../../test/support/peer-fleet.ts";

it("counts invalid input as a refused connection, but not an empty port probe", async () => {
  await using fleet = new Fleet({});
  const host = await fleet.add();
  await fleet.add();
  fleet.introduce();
  await fleet.connected("up");
  const port = Number(/tcp\/(\d+)/.exec(host.network.addresses[0] ?? "")?.[1]);
  const send = (data: string) => once(connect(port, "127.0.0.1").end(data).resume(), "close");
  const before = host.network.counters().refused;
  await send("");
  await send("");
  expect(host.network.counters().refused).toBe(before);
  await send("\u0003no\n");
  await expect.poll(() => host.network.counters().refused, { timeout: 30_000 }).toBe(before + 1);
}, 60_000);
