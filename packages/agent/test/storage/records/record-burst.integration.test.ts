/** Tests the transfer of state records over real connections, with more records than fit into a peer's send queue. */

import type { GuestPromise } from "@berth/model";
import { expect, onTestFinished, test } from "vitest";
import { guestPromise } from "../../../../../test/support/guest-promise.ts";
import { type FleetHost, startFleet } from "../../../../../test/support/peer-fleet.ts";
import { testDirectory } from "../../../../../test/support/test-directory.ts";
import { RecordExchange } from "../../../src/storage/records/record-exchange.ts";
import { StateRecordStore } from "../../../src/storage/records/state-record-store.ts";
import { deliver, hostContext } from "../../core/host-context.ts";

const guests = Array.from({ length: 300 }, (_, index) => `db${index}`);
const promises: ReadonlyMap<string, GuestPromise> = new Map(
  guests.map((name) => [name, guestPromise(name, { state: "running" })]),
);

/** Builds a record whose definition is as long as that of a guest with a dozen devices. */
function definition(guest: string) {
  const index = guests.indexOf(guest);
  const uuid = `6ba7b810-9dad-41d1-80b4-${String(index).padStart(12, "0")}`;
  const xml = `<domain><name>${guest}</name><uuid>${uuid}</uuid><description>${"x".repeat(6_000)}</description></domain>`;
  return { guest, uuid, epoch: 1, serial: 1, host: "h0", xml, disks: [], firmware: [], applied: false };
}

function exchange({ network }: FleetHost) {
  const stateDir = testDirectory();
  const store = new StateRecordStore({ stateDir });
  onTestFinished(() => store.settled(), 120_000);
  const context = hostContext();
  context.policy.promises = promises;
  const service = new RecordExchange({
    ...context,
    network,
    records: store,
    ownership: { gossip: () => [], guest: () => undefined },
    membership: { members: { members: [] } as never },
    eventLog: { write: ({ text }) => expect.fail(text) },
  });
  network.onNotice((from, notice) => deliver(service, from, notice));
  return { parts: service, store };
}

test("sends all records to a new peer, even if they exceed its send queue", async () => {
  await using fleet = await startFleet(2);
  const [old, fresh] = [exchange(fleet.host(0)), exchange(fleet.host(1))];
  for (const guest of guests) void old.store.offer(definition(guest));
  fresh.parts.onPeerUp("h0");
  const missing = () => guests.filter((guest) => fresh.store.get(guest) === undefined).length;
  await expect.poll(missing, { timeout: 60_000, interval: 50 }).toBe(0);
});
