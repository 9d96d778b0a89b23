import type { Connection } from "@libp2p/interface";
import { multiaddr } from "@multiformats/multiaddr";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { connectRace } from "../../src/transport/connect-race.ts";
import type { ConnectOptions } from "../../src/transport/quick-connect.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function race() {
  const attempts: (ConnectOptions & PromiseWithResolvers<Connection> & { address: string })[] = [];
  const result = connectRace(
    (address, options) => {
      const attempt = { address: String(address), ...options, ...Promise.withResolvers<Connection>() };
      attempts.push(attempt);
      return attempt.promise;
    },
    [multiaddr("/ip4/192.0.2.1/tcp/1"), multiaddr("/ip4/192.0.2.2/tcp/1")],
    { signal: new AbortController().signal, intervalMs: 100, mayStart: () => true, onOpen: () => {} },
  );
  return { attempts, result };
}

it("tries the addresses in turn while earlier attempts wait, and keeps the first that opens", async () => {
  const { attempts, result } = race();
  await vi.advanceTimersByTimeAsync(160);
  expect(attempts.map(({ address }) => address[13])).toEqual(["1", "2", "1", "2"]);
  attempts[2]?.onOpen?.();
  await vi.advanceTimersByTimeAsync(500);
  expect(attempts.map(({ signal }) => signal.aborted)).toEqual([true, true, false, true]);
  const connection = {} as Connection;
  attempts[2]?.resolve(connection);
  expect(await result).toBe(connection);
});

it("fails once every address has refused, and leaves no timer", async () => {
  const { attempts, result } = race();
  attempts[0]?.reject(new Error("refused by the first"));
  await vi.advanceTimersByTimeAsync(0);
  attempts[1]?.reject(new Error("refused by the second"));
  await expect(result).rejects.toThrow("the second");
  expect(vi.getTimerCount()).toBe(0);
});
