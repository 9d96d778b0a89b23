import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createHostKey } from "@berth/p2p/identity/host-key";
import fc from "fast-check";
import { beforeEach, describe, expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import {
  checkSecret,
  createToken,
  isJoinExpected,
  markUsed,
  readTokens,
  revokeTokens,
  revokeUsedBy,
  tokenState,
  writeTokens,
} from "../../src/membership/token-store.ts";
import { formatToken, type JoinToken, parseToken } from "../../src/membership/token-text.ts";

const { peerId } = await createHostKey();
const token: JoinToken = {
  fleet: "blue",
  fleetKeyHash: "ab".repeat(32),
  inviter: peerId,
  addresses: ["/ip4/192.0.2.7/tcp/7947"],
  secret: "s".repeat(43),
  expiresMs: 1_000,
};

describe("a token string", () => {
  it("has no whitespace and parses back to the same token, even with surrounding whitespace", () => {
    const text = formatToken(token);
    expect(text).toMatch(/^berth1-[A-Za-z0-9_-]+$/);
    expect(parseToken(` ${text}\n`)).toEqual(token);
  });

  it("is parsed after a mail or chat program has quoted, wrapped or altered it", () => {
    const text = formatToken(token);
    const broken = `${text.slice(0, 60)}\r\n> ${text.slice(60)}`;
    const dashed = text.replaceAll("-", "\u2013");
    for (const pasted of [
      `"${text}"`,
      `\u201c${text}\u201d`,
      `<${text}>`,
      `the token is ${text}.`,
      broken,
      dashed,
      `\ufeff${text}`,
    ]) {
      expect(parseToken(pasted)).toEqual(token);
    }
  });

  it("is refused with a clear message if a character is changed or the end is missing", () => {
    const text = formatToken(token);
    fc.assert(
      fc.property(fc.nat(text.length - 1), fc.constantFrom(..."AQgw9_"), (at, character) => {
        fc.pre(text[at] !== character);
        const changed = text.slice(0, at) + character + text.slice(at + 1);
        // The last base64 character has unused bits.
        fc.pre(at < text.length - 1);
        expect(() => parseToken(changed)).toThrow(expect.objectContaining({ code: "TOKEN_REFUSED" }));
        expect(() => parseToken(text.slice(0, at))).toThrow(expect.objectContaining({ code: "TOKEN_REFUSED" }));
      }),
    );
    expect(() => parseToken("hello")).toThrow(/not a join token/);
    expect(() => parseToken(text.slice(0, -3))).toThrow(/truncated or corrupted/);
  });
});

describe("the token store", () => {
  let directory: string;
  beforeEach(() => {
    directory = testDirectory();
  });

  const h2 = { host: "h2", peerId: "peer-2", role: "voter" } as const;
  const make = (change: Partial<Parameters<typeof createToken>[1]> = {}) =>
    createToken(directory, { ttlMs: 1_000, role: "voter", nowMs: 0, ...change });

  it("stores hashes and never a secret", async () => {
    const { secret, record } = await make();
    const text = readFileSync(join(directory, "tokens.json"), "utf8");
    expect(text).toContain(record.id);
    expect(text).not.toContain(secret);
  });

  it("admits only one host per token, which may retry until the token is revoked", async () => {
    const { secret, record } = await make();
    expect(checkSecret(readTokens(directory), secret, h2, 10)).toEqual({ kind: "granted", token: record });
    writeTokens(directory, markUsed(readTokens(directory), record.id, h2, 10), 10);
    expect(checkSecret(readTokens(directory), secret, h2, 20).kind).toBe("granted");
    const other = { host: "h3", peerId: "peer-3", role: "voter" } as const;
    expect(checkSecret(readTokens(directory), secret, other, 20)).toMatchObject({ why: expect.stringMatching(/once/) });
    writeTokens(directory, revokeUsedBy(readTokens(directory), "peer-2", 30), 30);
    expect(checkSecret(readTokens(directory), secret, h2, 40)).toMatchObject({ why: expect.stringMatching(/revoked/) });
  });

  it.each<[string, Parameters<typeof make>[0], Partial<typeof h2> & { role?: string }, number, RegExp]>([
    ["expired", {}, {}, 1_000, /expired/],
    ["for another host", { forHost: "h9" }, {}, 1, /for h9 only/],
    ["for a lower role", { role: "observer" }, {}, 1, /as observer, not as voter/],
  ])("refuses a token %s", async (_title, init, _who, nowMs, why) => {
    const { secret } = await make(init);
    expect(checkSecret(readTokens(directory), secret, h2, nowMs)).toEqual({
      kind: "refused",
      why: expect.stringMatching(why),
    });
  });

  it("refuses a secret that was created elsewhere", async () => {
    await make();
    expect(checkSecret(readTokens(directory), "x".repeat(43), h2, 1)).toMatchObject({
      why: expect.stringMatching(/not know/),
    });
  });

  it("revokes one token by ID or all open tokens, and rejects an unknown ID", async () => {
    const [a, b, c] = [await make(), await make(), await make()];
    expect(await revokeTokens(directory, { id: a.record.id, nowMs: 5 })).toEqual([a.record.id]);
    expect(await revokeTokens(directory, { nowMs: 6 })).toHaveLength(2);
    expect(readTokens(directory).map((one) => tokenState(one, 7))).toEqual(["revoked", "revoked", "revoked"]);
    expect(new Set([a, b, c].map(({ record }) => record.id)).size).toBe(3);
    await expect(revokeTokens(directory, { id: "none", nowMs: 7 })).rejects.toMatchObject({ code: "NOT_FOUND" });
  });

  it("needs the join listener while a token is open, and briefly after its use", async () => {
    const { record } = await make({ ttlMs: 3_600_000 });
    expect(isJoinExpected(readTokens(directory), 10)).toBe(true);
    const used = markUsed(readTokens(directory), record.id, h2, 10);
    expect(isJoinExpected(used, 20)).toBe(true);
    expect(isJoinExpected(used, 200_000)).toBe(false);
    expect(isJoinExpected(readTokens(directory), 3_600_000)).toBe(false);
  });

  it("drops tokens that expired long ago", async () => {
    await make();
    await make({ nowMs: 30 * 24 * 3_600_000 });
    expect(readTokens(directory)).toHaveLength(1);
  });

  it("keeps all tokens that are created concurrently", async () => {
    await Promise.all(Array.from({ length: 8 }, () => make()));
    expect(readTokens(directory)).toHaveLength(8);
  });
});
