import { createHostKey } from "@berth/p2p/identity/host-key";
import type { FleetMember, MemberDocumentBody } from "@berth/p2p/member-document";
import { expect, test } from "vitest";
import { admit } from "../../src/membership/join-listener.ts";
import { selfReport } from "../../src/membership/member-readings.ts";
import type { TokenRecord } from "../../src/membership/token-store.ts";
import { formatToken, parseToken, secretHash } from "../../src/membership/token-text.ts";

const good = "/ip4/192.0.2.7/tcp/7946";
const secret = "s".repeat(43);
const token: TokenRecord = { id: "t", hash: secretHash(secret), createdMs: 0, expiresMs: 1_000, role: "voter" };
const firstMember: FleetMember = {
  hostId: "h1",
  peerId: "peer-1",
  addresses: [good],
  role: "voter",
  disk: "d1",
  hypervisor: true,
};
const body: MemberDocumentBody = { fleet: "blue", number: 1, fleetKey: "k", rotations: [], members: [firstMember] };

const requestJoin = (addresses: string[], host = "h2") =>
  admit(
    body,
    [token],
    { t: "knock", secret, host, role: "voter", disk: "d2", hypervisor: true, addresses, release: "0" },
    "peer-2",
    1,
  );

test("admits a host with valid addresses, and refuses one with an invalid address without using up its token", () => {
  expect(requestJoin([good]).change.kind).toBe("changed");
  const refused = requestJoin([good, "/evil"]);
  expect(refused.change).toEqual({
    kind: "refused",
    why: expect.stringMatching(/no host can connect to h2: "\/evil"/),
  });
  expect(refused.tokens).toEqual([token]);
});

test("requests a corrected member entry if the host's own entry has an invalid address", () => {
  const members = [{ ...firstMember, addresses: ["/evil", good] }];
  const document = { ...body, members, signature: "" };
  const actual = { disk: "d1", addresses: undefined };
  expect(selfReport(document, "peer-1", actual)).toEqual({ disk: "d1", addresses: [good] });
  expect(selfReport({ ...body, signature: "" }, "peer-1", actual)).toBeUndefined();
});

test("rejects a token without a usable address when parsing it, before any dialing", async () => {
  const { peerId } = await createHostKey();
  const fields = { fleet: "blue", fleetKeyHash: "ab".repeat(32), inviter: peerId, secret, expiresMs: 1 };
  expect(() => parseToken(formatToken({ ...fields, addresses: ["/evil"] }))).toThrow(/has no usable address: "\/evil"/);
});

test("admits no release before 0.5.0, and leaves its token unused", () => {
  const host = { t: "knock", secret, host: "h2", role: "voter", disk: "d2", hypervisor: true } as const;
  const join = (release: string) => admit(body, [token], { ...host, addresses: [good], release }, "peer-2", 1);
  const why = "release 0.4.0+a6eb01e is too old for this fleet: install release 0.5.0 or later on h2 first";
  expect(join("0.4.0+a6eb01e")).toEqual({ tokens: [token], change: { kind: "refused", why } });
  const kinds = ["0.1.0", "0.5.0", "0.10.0", "1.0.4"].map((release) => join(release).change.kind);
  expect(kinds).toEqual(["refused", "changed", "changed", "changed"]);
});
