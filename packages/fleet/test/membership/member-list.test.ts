import { createHostKey } from "@berth/p2p/identity/host-key";
import { MemberList } from "@berth/p2p/identity/member-list";
import { createPeerNetwork } from "@berth/p2p/libp2p-network";
import type { Member, PeerLogLine } from "@berth/p2p/peer-network";
import { describe, expect, it } from "vitest";
import { peersOf } from "../../src/membership/member-readings.ts";

const [key, other] = [await createHostKey(), await createHostKey()];
const self = { host: "h1", peerId: key.peerId };
const good = "/ip4/192.0.2.7/tcp/7946";
const member = (addresses: readonly string[]): Member => ({
  hostId: "h2",
  peerId: other.peerId,
  addresses,
  role: "voter",
});

describe("a member list with an invalid address", () => {
  it.each(["/evil", "/ip4/999.0.0.1/tcp/7946", "/ip4/192.0.2.7/tcp/99999", "/unix/%2Frun%2Fother.sock"])(
    "drops the address %s and keeps the valid one",
    (address) => {
      const list = new MemberList(self, [member([address, good])]);
      expect(list.host("h2")?.addresses).toEqual([good]);
      expect(list.faults.get("h2")).toContain(address);
    },
  );

  it("lets the agent start, and is logged once per invalid address", () => {
    const log: PeerLogLine[] = [];
    const network = createPeerNetwork({
      fleet: "test",
      self: "h1",
      key,
      listen: [],
      fenceMs: 4_000,
      log: (line) => log.push(line),
      members: [member(["/evil"])],
    });
    network.replaceMembers([member(["/evil"])]);
    expect(network.counters().malformed).toBe(1);
    expect(log).toEqual([{ level: "warning", code: "malformed", host: "h2", text: expect.stringContaining("/evil") }]);
    network.replaceMembers([member(["/evil-too"])]);
    expect(network.counters().malformed).toBe(2);
  });
});

describe("peer_addresses in the host's configuration", () => {
  const members = [{ ...member([good]), disk: "d2", hypervisor: true }];

  it("override the addresses in the member list", () => {
    expect(peersOf(members, { h2: ["/dns/h2.example.org/tcp/7946"] })).toEqual([
      member(["/dns/h2.example.org/tcp/7946"]),
    ]);
  });

  it("are refused with the setting's name if invalid, even for a host that is not yet a member", () => {
    const refused = expect.objectContaining({
      code: "CONFIG_INVALID",
      message: expect.stringMatching(/^peer_addresses of h3: .*999/),
      remedy: expect.any(String),
    });
    expect(() => peersOf(members, { h3: ["/ip4/999.0.0.1/tcp/7946"] })).toThrow(refused);
  });
});
