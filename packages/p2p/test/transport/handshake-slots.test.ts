import type { MultiaddrConnection } from "@libp2p/interface";
import { multiaddr } from "@multiformats/multiaddr";
import { expect, test } from "vitest";
import { createHostKey } from "../../src/identity/host-key.ts";
import { MemberList } from "../../src/identity/member-list.ts";
import { pendingConnectionsMax, reservedSlots } from "../../src/peer-limits.ts";
import { HandshakeSlots } from "../../src/transport/handshake-slots.ts";

class FakeConnection extends EventTarget {
  readonly remoteAddr: ReturnType<typeof multiaddr>;
  readonly socket: { bytesRead: number };
  isAborted = false;

  constructor(from: string, bytesRead = 1) {
    super();
    this.remoteAddr = multiaddr(`${from}/tcp/40000`);
    this.socket = { bytesRead };
  }

  abort(): void {
    this.isAborted = true;
    this.dispatchEvent(new Event("close"));
  }
}

const stranger = "/ip4/203.0.113.9";
const [key, other] = [await createHostKey(), await createHostKey()];
const addresses = ["/ip4/192.0.2.7/tcp/7946", "/ip6/2001:db8::7/tcp/7946", "/dns/h2.example.org/tcp/7946"];
const list = new MemberList({ host: "h1", peerId: key.peerId }, [
  { hostId: "h2", peerId: other.peerId, addresses, role: "voter" },
]);

/** Fills all slots with non-members. By default the second of them has sent nothing. */
function fullSlots(bytesRead = 0) {
  const places = new HandshakeSlots(() => list);
  const enter = (caller: FakeConnection) => places.enter(caller as unknown as MultiaddrConnection);
  const callers = Array.from(
    { length: pendingConnectionsMax },
    (_, at) => new FakeConnection(stranger, at === 1 ? bytesRead : 1),
  );
  expect(callers.map(enter)).not.toContain(false);
  return { places, enter, callers };
}

test("evicts a connection that has sent nothing, but not one that has sent data", () => {
  const { enter, callers } = fullSlots();
  expect(enter(new FakeConnection(stranger))).toBe(true);
  expect(callers.flatMap(({ isAborted: isCut }, at) => (isCut ? [at] : []))).toEqual([1]);
  expect(enter(new FakeConnection(stranger))).toBe(false);
});

test("frees a slot when its handshake ends or its connection closes", () => {
  const { places, enter, callers } = fullSlots(1);
  places.leave(callers[0] as unknown as MultiaddrConnection);
  expect([enter(new FakeConnection(stranger)), enter(new FakeConnection(stranger))]).toEqual([true, false]);
  callers[5]?.abort();
  expect([enter(new FakeConnection(stranger)), enter(new FakeConnection(stranger))]).toEqual([true, false]);
});

test.each(["/ip4/192.0.2.7", "/ip6/2001:db8::7", "/ip6/::ffff:192.0.2.7"])(
  "admits a limited number of connections from the member address %s while all slots are taken",
  (from) => {
    const { enter } = fullSlots(1);
    for (let slot = 0; slot < reservedSlots; slot += 1) expect(enter(new FakeConnection(from))).toBe(true);
    expect([enter(new FakeConnection(from)), enter(new FakeConnection(stranger))]).toEqual([false, false]);
  },
);
