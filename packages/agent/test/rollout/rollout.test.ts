/** Pushed policy on three hosts with real folders, whose words go through the memory of this process. */

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import type { AgentNotice } from "@berth/p2p/agent-notice";
import type { MemberStatus, SendOutcome } from "@berth/p2p/peer-network";
import type { RolloutStatus } from "@berth/p2p/pushed-policy";
import { resolveAgentConfig } from "@berth/runtime/config/agent-config-sources";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { openFleetHome } from "../../src/fleet/fleet-home.ts";
import { rotateFleetKey } from "../../src/fleet/fleet-ledger.ts";
import { makeFleet } from "../../src/fleet/make-fleet.ts";
import { readFollowed, withFollowedPolicy } from "../../src/rollout/followed-policy.ts";
import { filesBelow, ownFiles, packPolicy, unpackPolicy } from "../../src/rollout/policy-bundle.ts";
import { earlierPolicy, pushPolicy } from "../../src/rollout/policy-push.ts";
import { type RolloutDependencies, RolloutKeeper } from "../../src/rollout/rollout-keeper.ts";
import { rolloutStates } from "../../src/rollout/rollout-states.ts";
import { deliver } from "../daemon/host-context.ts";

const hosts = ["h1", "h2", "h3"] as const;
type Name = (typeof hosts)[number];
const ada = { by: "ada", nowMs: 0 };
let folder = "";
let keepers = new Map<string, RolloutKeeper>();
let away = new Set<string>();
let notes: string[] = [];
let reports: string[] = [];

const stateDir = (host: Name) => join(folder, host);
const ownPolicy = () => join(folder, "own.cf");
const policy = (
  guest: string,
) => `bundle agent main { guest_environments: "${guest}" environment_state => "running", environment_type => "test",
  environment_resources => r, environment_host => "any"; }
body environment_resources r { env_memory => "262144"; env_cpus => "1"; }\n`;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "berth-rollout-"));
  await makeFleet(hosts.map((host) => ({ host, stateDir: stateDir(host), listen: ["/ip4/192.0.2.1/tcp/7946"] })));
  writeFileSync(ownPolicy(), policy("own"));
}, 60_000);
afterAll(() => rmSync(folder, { recursive: true }));

beforeEach(() => {
  for (const host of hosts) rmSync(join(stateDir(host), "pushed-policy"), { recursive: true, force: true });
  [keepers, away, notes, reports] = [new Map(), new Set(), [], []];
  for (const host of hosts) start(host);
});

function start(self: Name): void {
  const up = (host: string) => !away.has(host) && !away.has(self) && host !== self;
  const send = (to: string, notice: AgentNotice): SendOutcome => {
    if (up(to)) queueMicrotask(() => deliver(keepers.get(to), self, structuredClone(notice)));
    return { kind: "queued" };
  };
  const parts = {
    config: { ...defaultConfig, embedded: true, stateDir: stateDir(self), policyPath: ownPolicy() },
    agent: resolveAgentConfig([]),
    home: { hypervisor: true },
    network: {
      self,
      members: () => hosts.filter((host) => host !== self).map((host) => status(host, up(host))),
      sendNotice: send,
      broadcastNotice: (notice: AgentNotice) => {
        for (const host of hosts) send(host, notice);
      },
      report: (code: string) => void reports.push(code),
    } as unknown as RolloutDependencies["network"],
    membership: {
      get members() {
        return openFleetHome(stateDir(self)).members;
      },
    },
    policyService: { tryReload: async () => {} },
    eventLog: { write: ({ code, text }: { code: string; text: string }) => void notes.push(`${self} ${code} ${text}`) },
  };
  keepers.set(self, new RolloutKeeper(parts));
}

function status(hostId: string, isUp = true): MemberStatus {
  const member = { hostId, peerId: hostId, addresses: [], role: "voter" } as const;
  const rest = { stateAgeMs: 1, features: ["policy"], queuedBytes: 0, heardBy: [] };
  return { member, state: isUp ? "up" : "down", ...rest };
}

/** Looks on all hosts until they follow these numbers. */
async function follows(...numbers: readonly (number | undefined)[]): Promise<void> {
  await expect
    .poll(() => {
      for (const [host, keeper] of keepers) if (!away.has(host)) keeper.tick();
      return hosts.map((host) => readFollowed(stateDir(host))?.number);
    })
    .toEqual(numbers);
}

function packed(guest: string) {
  const site = join(folder, "site");
  mkdirSync(join(site, "lib"), { recursive: true });
  writeFileSync(join(site, "promises.cf"), `body common control { inputs => { "lib/guests.cf" }; }\n`);
  writeFileSync(join(site, "lib", "guests.cf"), policy(guest));
  return packPolicy(join(site, "promises.cf"), filesBelow(site));
}

const standing = (host: Name): RolloutStatus | undefined => keepers.get(host)?.view.hosts.get(host);

describe("a pushed policy", () => {
  it("is followed by every host, files below its folder included, and read in the place of the host's own", async () => {
    await pushPolicy(stateDir("h1"), ada, () => packed("web1"));
    await follows(1, 1, 1);
    const config = { ...defaultConfig, stateDir: stateDir("h3"), policyPath: ownPolicy() };
    const { policyPath } = withFollowedPolicy(config);
    expect(readFileSync(join(policyPath, "..", "lib", "guests.cf"), "utf8")).toBe(policy("web1"));
  });

  it("reaches a host that was away when it is back, from a host that did not sign it", async () => {
    away.add("h3");
    await pushPolicy(stateDir("h1"), ada, () => packed("web1"));
    await follows(1, 1, undefined);
    away = new Set(["h1"]);
    keepers.get("h3")?.onPeerUp("h2");
    await follows(1, 1, 1);
  });

  it("is tried by one host first where that is wanted, and by the others when it is given to the rest", async () => {
    const content = packed("web1");
    await pushPolicy(stateDir("h1"), ada, () => ({ ...content, first: "h2" }));
    await follows(undefined, 1, undefined);
    await expect.poll(() => standing("h3")?.newest).toBe(1);
    await pushPolicy(stateDir("h1"), ada, () => ({ ...content, number: 1 }));
    await follows(1, 1, 1);
  });

  it("that a host finds an error in is not followed there, and every host knows why", async () => {
    await pushPolicy(stateDir("h1"), ada, () => packed("web1"));
    await follows(1, 1, 1);
    const site = join(folder, "bad.cf");
    writeFileSync(site, "bundle agent main {");
    await pushPolicy(stateDir("h1"), ada, () => packPolicy(site, []));
    await expect
      .poll(() => {
        for (const keeper of keepers.values()) keeper.tick();
        return hosts.map((host) => keepers.get("h1")?.view.hosts.get(host)?.refusal !== undefined);
      })
      .toEqual([true, true, true]);
    await follows(1, 1, 1);
    const { members } = openFleetHome(stateDir("h1")).members;
    const rollout = keepers.get("h1")?.view ?? { hosts: new Map() };
    const rows = rolloutStates({ self: "h1", members, peers: [status("h2"), status("h3", false)], rollout });
    expect(rows.map(({ host, state, number }) => [host, state, number])).toEqual([
      ["h1", "refused", 1],
      ["h2", "refused", 1],
      ["h3", "unheard", 1],
    ]);
    expect(rows[1]?.reason).toContain("bad.cf:1:");
    expect(notes.filter((note) => note.startsWith("h2 POLICY_REFUSED"))).toHaveLength(1);
  });

  it("gives way to an earlier one, and to each host's own files, under a new number", async () => {
    await pushPolicy(stateDir("h1"), ada, () => packed("web1"));
    await pushPolicy(stateDir("h1"), ada, () => packed("web2"));
    expect(earlierPolicy(stateDir("h1")).number).toBe(1);
    expect(earlierPolicy(stateDir("h1"), 0)).toEqual({ ...ownFiles, number: 0 });
    expect(() => earlierPolicy(stateDir("h1"), 7)).toThrow(/those that are kept here: 1, 2/);
    await pushPolicy(stateDir("h1"), ada, () => ownFiles);
    await follows(3, 3, 3);
    const config = { ...defaultConfig, stateDir: stateDir("h2"), policyPath: ownPolicy() };
    expect(withFollowedPolicy(config).policyPath).toBe(ownPolicy());
  });

  it("is believed under the fleet's present key only", async () => {
    const document = await pushPolicy(stateDir("h1"), ada, () => packed("web1"));
    deliver(keepers.get("h2"), "h1", { kind: "policy", document: { ...document, number: 9 } });
    expect(reports).toEqual(["bad-proof"]);
    await rotateFleetKey(stateDir("h2"), 0).catch((error: unknown) =>
      expect(error).toMatchObject({ code: "NOT_AUTHORISED" }),
    );
    await expect(pushPolicy(stateDir("h2"), ada, () => ownFiles)).rejects.toMatchObject({ code: "NOT_AUTHORISED" });
  });
});

describe("the files of a policy", () => {
  it("come back byte by byte, and those outside of its folder are left out", () => {
    const site = join(folder, "bytes");
    mkdirSync(site, { recursive: true });
    const bytes = Buffer.from(Array.from({ length: 256 }, (_, index) => index));
    writeFileSync(join(site, "promises.cf"), bytes);
    const { entry, ...content } = packPolicy(join(site, "promises.cf"), [ownPolicy()]);
    const copy = join(folder, "copy");
    const path = unpackPolicy({ ...content, entry: entry ?? "" }, copy);
    expect(readFileSync(path)).toEqual(bytes);
    expect(filesBelow(copy)).toEqual([path]);
  });

  it("that would land outside of the policy's folder are refused", () => {
    const bundle = gzipSync(JSON.stringify({ "../outside.cf": "x" })).toString("base64");
    expect(() => unpackPolicy({ entry: "../outside.cf", bundle, digest: "" }, join(folder, "x"))).toThrow(
      /no file of a folder/,
    );
  });
});
