import { describe, expect, it } from "vitest";
import { channelCount } from "../../src/migration/link/transport.ts";

const host = { version: 7_002_022, cpus: 16 };
const unlimited = { postCopy: false, bandwidth: 0 };

describe("channelCount", () => {
  it("uses several channels between equal hypervisor versions, limited by the smaller host's CPUs", () => {
    expect(channelCount({ here: host, there: host }, unlimited)).toBe(4);
    expect(channelCount({ here: host, there: { ...host, cpus: 2 } }, unlimited)).toBe(2);
  });

  it.each([
    ["between different versions", { ...host, version: 10_000_002 }, unlimited],
    ["with post-copy", host, { ...unlimited, postCopy: true }],
    ["under a bandwidth limit", host, { ...unlimited, bandwidth: 100 }],
  ])("uses one channel %s", (_case, there, terms) => {
    expect(channelCount({ here: host, there }, terms)).toBe(1);
  });
});
