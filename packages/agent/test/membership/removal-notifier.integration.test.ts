import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { RemovalNotifier } from "@berth/fleet/membership/removal-notifier";
import { loadHostKey } from "@berth/p2p/identity/host-key";
import { expect, it, onTestFinished } from "vitest";
import { recordingLog } from "../../../../test/support/fake-agent.ts";
import { MembershipFixture, type RunningHost } from "./membership-fixture.ts";

it("dials a removed host at the address that peer_addresses gives it", async () => {
  await using fixture = new MembershipFixture();
  const [{ stateDir }] = (await fixture.startFleet(2)) as [RunningHost, RunningHost];
  const server = createServer((socket) => socket.destroy());
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const before = openFleetHome(stateDir).members;
  const after = { ...before, members: before.members.filter(({ hostId }) => hostId !== "h2") };
  const notifier = new RemovalNotifier({
    path: join(stateDir, "notices.json"),
    key: await loadHostKey(stateDir),
    peerAddresses: { h2: [`/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`] },
    members: () => after,
    isUp: () => false,
    log: recordingLog().log,
  });
  notifier.changed(before, after);
  notifier.tick(0);
  expect(await once(server, "connection")).toHaveLength(1);
  await notifier.stop();
});
