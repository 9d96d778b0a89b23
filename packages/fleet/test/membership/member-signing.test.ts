import { createRawKey, privateKeyOf } from "@berth/p2p/identity/ed25519";
import type { FleetMember, MemberDocument, MemberDocumentBody } from "@berth/p2p/member-document";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type FleetKey, fleetKeyHash } from "../../src/membership/fleet-key.ts";
import {
  withMember,
  withoutMember,
  withRole,
  withSelfReport,
  withVoters,
} from "../../src/membership/member-changes.ts";
import { signMembers, signRotation, verifyMembers } from "../../src/membership/member-signing.ts";

function newKey(): FleetKey {
  const raw = createRawKey();
  return { publicKey: Buffer.from(raw.subarray(32)).toString("base64"), signer: privateKeyOf(raw) };
}

const member = (hostId: string, change: Partial<FleetMember> = {}): FleetMember => ({
  hostId,
  peerId: `peer-${hostId}`,
  addresses: ["/ip4/192.0.2.1/tcp/7946"],
  role: "voter",
  disk: `disk-${hostId}`,
  hypervisor: true,
  ...change,
});

const [first, second, third, unrelated] = [newKey(), newKey(), newKey(), newKey()];
const body: MemberDocumentBody = {
  fleet: "blue",
  number: 5,
  fleetKey: first.publicKey,
  rotations: [],
  members: [member("h1"), member("h2"), member("h3")],
};
const known = { fleet: "blue", pinnedKey: first.publicKey };
const chain = [signRotation("blue", first, second.publicKey), signRotation("blue", second, third.publicKey)];

/** Changes the first character. Keys and signatures are random, so one in 64 already begins with an x. */
const otherText = (text: string) => `${text.startsWith("x") ? "y" : "x"}${text.slice(1)}`;

describe("a signed member list", () => {
  it("is valid for a host that knows the fleet key", () => {
    expect(verifyMembers(signMembers(body, first), known)).toEqual({ ok: true });
    expect(verifyMembers(signMembers(body, first), { ...known, above: 4 })).toEqual({ ok: true });
  });

  it("is valid regardless of the order of its JSON keys", () => {
    const reversed = (value: unknown): unknown =>
      Array.isArray(value)
        ? value.map(reversed)
        : value !== null && typeof value === "object"
          ? Object.fromEntries(
              Object.entries(value)
                .reverse()
                .map(([key, inner]) => [key, reversed(inner)]),
            )
          : value;
    expect(verifyMembers(reversed(signMembers(body, first)) as MemberDocument, known)).toEqual({ ok: true });
  });

  it("is invalid if any field was changed", () => {
    const signed = signMembers({ ...body, voters: ["h1"] }, first);
    const leaves = (value: unknown, path: (string | number)[] = []): (string | number)[][] =>
      value !== null && typeof value === "object"
        ? Object.entries(value).flatMap(([key, inner]) => leaves(inner, [...path, key]))
        : [path];
    fc.assert(
      fc.property(fc.constantFrom(...leaves(signed)), (path) => {
        const copy = structuredClone(signed) as unknown as Record<string | number, unknown>;
        const last = path.at(-1) ?? "";
        const parent = path
          .slice(0, -1)
          .reduce<Record<string | number, unknown>>((at, key) => at[key] as Record<string | number, unknown>, copy);
        const value = parent[last];
        parent[last] =
          typeof value === "number" ? value + 1 : typeof value === "boolean" ? !value : otherText(String(value));
        expect(verifyMembers(copy as unknown as MemberDocument, known).ok).toBe(false);
      }),
    );
  });

  it.each<[string, MemberDocument, object, RegExp]>([
    ["of another fleet", signMembers({ ...body, fleet: "red" }, first), {}, /belongs to fleet red, not blue/],
    ["with a number that is not newer", signMembers(body, first), { above: 5 }, /outdated or replayed/],
    ["that names the fleet key but is signed by another key", signMembers(body, unrelated), {}, /not signed by/],
    [
      "under an unrelated key",
      signMembers({ ...body, fleetKey: unrelated.publicKey }, unrelated),
      {},
      /no rotation links/,
    ],
    ["without a signature", { ...body, signature: "" }, {}, /not signed by/],
  ])("%s is refused", (_title, document, more, why) => {
    expect(verifyMembers(document, { ...known, ...more })).toEqual({ ok: false, why: expect.stringMatching(why) });
  });
});

describe("a rotation of the fleet key", () => {
  const rotated = signMembers({ ...body, fleetKey: third.publicKey, rotations: chain }, third);

  it.each<[string, string]>([
    ["the first", first.publicKey],
    ["the second", second.publicKey],
    ["the newest", third.publicKey],
  ])("is followed by a host that has pinned %s key", (_title, pinnedKey) => {
    expect(verifyMembers(rotated, { fleet: "blue", pinnedKey })).toEqual({ ok: true });
  });

  it.each<[string, MemberDocumentBody["rotations"], FleetKey]>([
    ["misses a step", chain.slice(1), third],
    [
      "leads to another key without a signature from the preceding key",
      chain.slice(0, 1).map((step) => ({ ...step, to: unrelated.publicKey })),
      unrelated,
    ],
    [
      "has a step signed by an unrelated key",
      [...chain.slice(0, 1), signRotation("blue", unrelated, third.publicKey)],
      third,
    ],
    ["was signed for another fleet", [signRotation("red", first, third.publicKey)], third],
    ["continues past the key that signed the list", chain, second],
  ])("is not followed when its chain %s", (_title, rotations, key) => {
    const document = signMembers({ ...body, fleetKey: key.publicKey, rotations }, key);
    expect(verifyMembers(document, known).ok).toBe(false);
  });

  it("invalidates the old key once a host has pinned the new one", () => {
    const byOld = signMembers({ ...body, number: 99 }, first);
    expect(verifyMembers(byOld, { fleet: "blue", pinnedKey: third.publicKey }).ok).toBe(false);
  });
});

it("hashes different fleet keys to different 64-digit hexadecimal strings", () => {
  expect(fleetKeyHash(first.publicKey)).toMatch(/^[0-9a-f]{64}$/);
  expect(fleetKeyHash(first.publicKey)).not.toBe(fleetKeyHash(second.publicKey));
});

describe("member list changes", () => {
  const four = { ...body, members: [...body.members, member("h4", { role: "member" })] };
  it.each<[string, ReturnType<typeof withMember>, RegExp]>([
    ["a second host with the same name", withMember(body, member("h2", { peerId: "other" })), /already has a host h2/],
    ["one key under two names", withMember(body, member("h9", { peerId: "peer-h2" })), /already a member, as h2/],
    [
      "a new member with another member's disk ID",
      withMember(body, member("h9", { disk: "disk-h2" })),
      /h9 has the same disk id as h2/,
    ],
    [
      "a self-report with another member's disk ID",
      withSelfReport(body, "h1", { disk: "disk-h2", addresses: [] }),
      /h1 has the same disk id as h2/,
    ],
    ["the removal of an unknown host", withoutMember(body, "h9"), /no host h9; .* h1, h2, h3/],
    ["the removal of the last member", withoutMember({ ...body, members: [member("h1")] }, "h1"), /last member/],
    ["a role for an unknown host", withRole(body, "h9", "member"), /no host h9/],
    [
      "a fleet in which no host may vote",
      withRole({ ...body, members: [member("h1")] }, "h1", "observer"),
      /only host that may vote/,
    ],
    [
      "a role that contradicts the explicit voter list",
      withRole({ ...body, voters: ["h1"] }, "h1", "member"),
      /explicitly configured/,
    ],
    ["an even number of voters", withVoters(body, ["h1", "h2"]), /1, 3, 5 or 7/],
    ["a duplicate voter", withVoters(body, ["h1", "h1", "h2"]), /different/],
    ["a voter that lacks the voter role", withVoters(four, ["h4"]), /h4 is member/],
  ])("refuse %s, with a reason", (_title, change, why) => {
    expect(change).toEqual({ kind: "refused", why: expect.stringMatching(why) });
  });

  it.each<[string, ReturnType<typeof withMember>, Partial<MemberDocumentBody>]>([
    ["a new member", withMember(body, member("h5")), { members: [...body.members, member("h5")] }],
    [
      "a host that returns with a new key",
      withMember(body, member("h2", { peerId: "new" }), { replaces: true }),
      { members: [member("h1"), member("h2", { peerId: "new" }), member("h3")] },
    ],
    ["a removal", withoutMember(body, "h2"), { members: [member("h1"), member("h3")] }],
    ["a role change", withRole(four, "h4", "voter"), { members: [...body.members, member("h4")] }],
    ["an explicit voter list", withVoters(body, ["h1", "h2", "h3"]), { voters: ["h1", "h2", "h3"] }],
    [
      "a new disk ID",
      withSelfReport(body, "h1", { disk: "new", addresses: ["/ip4/192.0.2.1/tcp/7946"] }),
      { members: [member("h1", { disk: "new" }), member("h2"), member("h3")] },
    ],
  ])("accept %s and increment the list number", (_title, change, expected) => {
    expect(change).toEqual({ kind: "changed", body: { ...body, ...expected, number: 6 } });
  });

  it("are no-ops if the list already matches", () => {
    expect(withMember(body, member("h2"))).toEqual({ kind: "same" });
    expect(withRole(body, "h2", "voter")).toEqual({ kind: "same" });
    expect(withVoters(body, undefined)).toEqual({ kind: "same" });
  });

  it("drop the explicit voter list if one of its hosts is removed", () => {
    const change = withoutMember({ ...body, voters: ["h1", "h2", "h3"] }, "h2");
    expect(change.kind === "changed" && "voters" in change.body).toBe(false);
  });
});
