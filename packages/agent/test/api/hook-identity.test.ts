import type { GossipEntry, PromisedGuest } from "@berth/claims";
import { describe, expect, test } from "vitest";
import { fakeHost } from "../../../../test/support/fake-disk-host.ts";
import { type IdentityCheck, identityConflict, startIdentity } from "../../src/api/hook/hook-identity.ts";

const uuid = "11111111-2222-4333-8444-555555555555";
const promised = (guest: string, more: Partial<PromisedGuest>): PromisedGuest => ({
  guest,
  uuid: `of ${guest}`,
  mode: "quorum",
  onIsolated: { kind: "pause" },
  wanted: "running",
  keep: "newest_epoch",
  placementKey: "any",
  classMatch: true,
  eligible: true,
  memoryKib: 1,
  ...more,
});
const advert = (origin: string, guest: string, epoch: number, owner: string | null, ofUuid = uuid): GossipEntry => ({
  origin,
  life: 1,
  seq: 1,
  key: `guest/${guest}`,
  body: {
    kind: "guest",
    guest,
    uuid: ofUuid,
    promised: true,
    mode: "quorum",
    owner,
    inc: 1,
    epoch,
    runId: "r",
    startedAtMs: 0,
    state: "running",
    classMatch: true,
  },
});

function conflict(overrides: Partial<IdentityCheck>): string | undefined {
  return identityConflict({
    guest: "copy",
    self: "h1",
    uuid,
    disks: ["d"],
    promised: [],
    ownerOf: () => "h2",
    gossip: [],
    ...overrides,
  });
}

describe("a guest that policy does not name", () => {
  test("is refused with the UUID or the disk of a guest that another host owns", () => {
    expect(conflict({ promised: [promised("web1", { uuid })] })).toContain("the UUID of web1, which h2 owns");
    expect(conflict({ promised: [promised("web1", { disks: ["a", "d"] })] })).toContain("the disk of web1");
  });

  test("is refused if only other hosts' adverts mention its name or UUID", () => {
    expect(conflict({ gossip: [advert("h2", "copy", 3, "h2", "another")] })).toContain(
      "copy is owned by h2, not by h1",
    );
    expect(conflict({ gossip: [advert("h2", "web1", 3, "h2")] })).toContain("the UUID of web1, which h2 owns");
  });

  test.each([undefined, "h1"])("is refused as a renamed guest whose owner is %s, until policy follows", (owner) => {
    const under = (...guests: PromisedGuest[]) => conflict({ promised: guests, ownerOf: () => owner });
    expect(under(promised("web1", { uuid }))).toContain("rename it in the policy too");
    expect(under(promised("web1", { uuid, wanted: "down" }))).toBeUndefined();
    expect(under(promised("web1", { uuid }), promised("copy", { uuid }))).toBeUndefined();
  });

  test("is allowed if the matching guest has no owner, is owned by this host, or was released in a later epoch", () => {
    const guests = [promised("web1", { disks: ["d"] })];
    expect(conflict({ promised: guests, ownerOf: () => undefined })).toBeUndefined();
    expect(conflict({ promised: guests, ownerOf: () => "h1" })).toBeUndefined();
    expect(conflict({ gossip: [advert("h2", "web1", 3, "h2"), advert("h3", "web1", 4, null)] })).toBeUndefined();
    expect(conflict({ gossip: [advert("h2", "stray", 0, null)] })).toBeUndefined();
    expect(conflict({ promised: [promised("web1", {})] })).toBeUndefined();
  });
});

test("startIdentity reads the UUID and exclusive disks from libvirt's XML, and returns none for invalid XML", () => {
  const host = fakeHost();
  const xml = `<domain><uuid>${uuid.toUpperCase()}</uuid><devices>
    <disk type='network'><source protocol='rbd' name='a/b'/></disk>
    <disk type='network'><source protocol='rbd' name='a/c'/><readonly/></disk></devices></domain>`;
  expect(startIdentity(xml, host)).toMatchObject({ uuid, disks: [expect.any(String)] });
  expect(startIdentity("<domain", host)).toEqual({ uuid: undefined, disks: [] });
});
