import { randomBytes } from "node:crypto";
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { rotateFleetKey } from "@berth/fleet/membership/fleet-ledger";
import { makeFleet } from "@berth/fleet/membership/make-fleet";
import { readFollowed, withFollowedPolicy } from "@berth/host-policy/rollout/followed-policy";
import { filesBelow, ownFiles, packPolicy, unpackPolicy } from "@berth/host-policy/rollout/policy-bundle";
import { storedNumbers } from "@berth/host-policy/rollout/policy-history";
import { earlierPolicy, pushPolicy } from "@berth/host-policy/rollout/policy-push";
import { rolloutStates } from "@berth/host-policy/rollout/rollout-states";
import type { AgentNotice } from "@berth/p2p/agent-notice";
import { maxNoticeLength } from "@berth/p2p/agent-notice";
import type { MemberStatus, SendOutcome } from "@berth/p2p/peer-network";
import type { RolloutStatus } from "@berth/p2p/pushed-policy";
import { noticeSchema } from "@berth/p2p/schemas/notice-schema";
import { resolveAgentConfig } from "@berth/runtime/config/agent-config-sources";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { suiteDirectory } from "../../../../../test/support/test-directory.ts";
import { PolicyLoader } from "../../../src/converge/policy-loader.ts";
import { RolloutController, type RolloutDependencies } from "../../../src/rollout/rollout-controller.ts";
import { deliver } from "../../core/host-context.ts";

const hosts = ["h1", "h2", "h3"] as const;
type Name = (typeof hosts)[number];
const ada = { by: "ada", nowMs: 0 };
const directory = suiteDirectory();
let controllers = new Map<string, RolloutController>();
let unreachable = new Set<string>();
let onSent: (to: string, notice: AgentNotice) => void;
let notes: string[] = [];
let reports: string[] = [];

const stateDir = (host: Name) => join(directory, host);
const ownPolicy = () => join(directory, "own.cf");
const policy = (
  guest: string,
) => `bundle agent main { guest_environments: "${guest}" environment_state => "running", environment_type => "test",
  environment_resources => r, environment_host => "any"; }
body environment_resources r { env_memory => "262144"; env_cpus => "1"; }\n`;

beforeAll(async () => {
  await makeFleet(hosts.map((host) => ({ host, stateDir: stateDir(host), listen: ["/ip4/192.0.2.1/tcp/7946"] })));
  writeFileSync(ownPolicy(), policy("own"));
}, 60_000);

afterEach(() => Promise.all([...controllers.values()].map((controller) => controller.stop())));
beforeEach(() => {
  for (const host of hosts) rmSync(join(stateDir(host), "pushed-policy"), { recursive: true, force: true });
  onSent = () => {};
  [controllers, unreachable, notes, reports] = [new Map(), new Set(), [], []];
  for (const host of hosts) start(host);
});

function start(self: Name): void {
  const up = (host: string) => !unreachable.has(host) && !unreachable.has(self) && host !== self;
  const send = (to: string, notice: AgentNotice): SendOutcome => {
    expect(JSON.stringify(noticeSchema.parse(notice)).length).toBeLessThan(maxNoticeLength);
    onSent(to, notice);
    if (up(to)) queueMicrotask(() => deliver(controllers.get(to), self, structuredClone(notice)));
    return { kind: "queued" };
  };
  const config = { ...defaultConfig, embedded: true, stateDir: stateDir(self), policyPath: ownPolicy() };
  const deps = {
    config,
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
    policyService: { tryReload: async () => {}, preview: (path: string) => new PolicyLoader(config).preview(path) },
    eventLog: { write: ({ code, text }: { code: string; text: string }) => void notes.push(`${self} ${code} ${text}`) },
  };
  controllers.set(self, new RolloutController(deps));
}

function status(hostId: string, isUp = true): MemberStatus {
  const member = { hostId, peerId: hostId, addresses: [], role: "voter" } as const;
  const rest = { stateAgeMs: 1, features: ["policy"], queuedBytes: 0, heardBy: [] };
  return { member, state: isUp ? "up" : "down", ...rest };
}

function tickAll(): void {
  for (const [host, controller] of controllers) if (!unreachable.has(host)) controller.tick();
}

async function follows(...numbers: readonly (number | undefined)[]): Promise<void> {
  await expect
    .poll(() => {
      tickAll();
      return hosts.map((host) => readFollowed(stateDir(host))?.number);
    })
    .toEqual(numbers);
}

/** Keeps ticking, because requests are limited to one per second and only a later tick makes up for a skipped one. */
async function receives(host: Name, number: number): Promise<void> {
  await expect
    .poll(() => {
      tickAll();
      return statusOf(host)?.newest;
    })
    .toBe(number);
}

function packed(guest: string) {
  const site = join(directory, "site");
  mkdirSync(join(site, "lib"), { recursive: true });
  writeFileSync(join(site, "promises.cf"), `body common control { inputs => { "lib/guests.cf" }; }\n`);
  writeFileSync(join(site, "lib", "guests.cf"), policy(guest));
  return packPolicy(join(site, "promises.cf"), filesBelow(site));
}

const statusOf = (host: Name): RolloutStatus | undefined => controllers.get(host)?.view.hosts.get(host);

describe("a pushed policy", () => {
  it("travels in parts if it is large, and continues from another host when the signer fails", async () => {
    const site = mkdtempSync(join(directory, "large-"));
    writeFileSync(join(site, "promises.cf"), policy("web1"));
    writeFileSync(join(site, "data"), randomBytes(500_000).toString("base64"));
    unreachable.add("h3");
    await pushPolicy(stateDir("h1"), ada, () => packPolicy(join(site, "promises.cf"), filesBelow(site)));
    await follows(1, 1, undefined);
    const wanted: string[] = [];
    onSent = (to, notice) => {
      if (notice.kind !== "policy-part-want") return;
      if (wanted.push(`${to} ${notice.offset}`) === 2) unreachable = new Set(["h1"]);
    };
    unreachable = new Set(["h2"]);
    await follows(1, 1, 1);
    expect(wanted.slice(0, 5)).toEqual(["h1 0", "h1 200000", "h2 200000", "h2 400000", "h2 600000"]);
  });

  it("replaces the local policy on every host, including files in subdirectories", async () => {
    await pushPolicy(stateDir("h1"), ada, () => packed("web1"));
    await follows(1, 1, 1);
    const config = { ...defaultConfig, stateDir: stateDir("h3"), policyPath: ownPolicy() };
    const { policyPath } = withFollowedPolicy(config);
    expect(readFileSync(join(policyPath, "..", "lib", "guests.cf"), "utf8")).toBe(policy("web1"));
  });

  it("reaches a returning host from a peer that did not sign it", async () => {
    unreachable.add("h3");
    await pushPolicy(stateDir("h1"), ada, () => packed("web1"));
    await follows(1, 1, undefined);
    unreachable = new Set(["h1"]);
    controllers.get("h3")?.onPeerUp("h2");
    await follows(1, 1, 1);
  });

  it("is applied on a trial host first, and on the others once it is pushed to all", async () => {
    const content = packed("web1");
    await pushPolicy(stateDir("h1"), ada, () => ({ ...content, first: "h2" }));
    await follows(undefined, 1, undefined);
    await receives("h3", 1);
    await pushPolicy(stateDir("h1"), ada, () => ({ ...content, number: 1 }));
    await follows(1, 1, 1);
  });

  it.each([
    ["neither policy", false],
    ["only the trial", true],
  ])("for all hosts reaches a host that returns during a trial with %s", async (_, hasTrial) => {
    unreachable.add("h3");
    await pushPolicy(stateDir("h1"), ada, () => packed("web1"));
    await follows(1, 1, undefined);
    const document = await pushPolicy(stateDir("h1"), ada, () => ({ ...packed("web2"), first: "h2" }));
    await follows(1, 2, undefined);
    if (hasTrial) {
      deliver(controllers.get("h3"), "h1", { kind: "policy", document });
      await expect.poll(() => statusOf("h3")?.newest).toBe(2);
    }
    unreachable.clear();
    controllers.get("h3")?.onPeerUp("h2");
    await follows(1, 2, 1);
  });

  it("for all hosts stays in the history even after more trials than the history holds", async () => {
    const content = packed("web1");
    await pushPolicy(stateDir("h1"), ada, () => content);
    for (let trial = 0; trial < 22; trial += 1)
      await pushPolicy(stateDir("h1"), ada, () => ({ ...content, first: "h2" }));
    expect(storedNumbers(stateDir("h1")).slice(-2)).toEqual([4, 1]);
    await follows(1, 23, 1);
  });

  it("stays on its trial host when another host's trial begins", async () => {
    await pushPolicy(stateDir("h1"), ada, () => packed("web1"));
    await pushPolicy(stateDir("h1"), ada, () => ({ ...packed("web2"), first: "h2" }));
    await follows(1, 2, 1);
    await pushPolicy(stateDir("h1"), ada, () => ({ ...packed("web3"), first: "h3" }));
    await follows(1, 2, 3);
    await receives("h2", 3);
    controllers.get("h2")?.tick();
    await controllers.get("h2")?.stop();
    expect(statusOf("h2")?.inForce).toBe(2);
  });

  it("is found after the state directory has moved, and unpacked again if its files are lost", async () => {
    await pushPolicy(stateDir("h1"), ada, () => packed("web1"));
    await follows(1, 1, 1);
    await controllers.get("h2")?.stop();
    const moved = join(directory, "moved");
    cpSync(stateDir("h2"), moved, { recursive: true });
    rmSync(join(stateDir("h2"), "pushed-policy", "files"), { recursive: true });
    const guests = (dir: string) => readFileSync(join(readFollowed(dir)?.path ?? "", "../lib/guests.cf"), "utf8");
    expect(guests(moved)).toBe(policy("web1"));
    start("h2");
    controllers.get("h2")?.tick();
    await controllers.get("h2")?.stop();
    expect(guests(stateDir("h2"))).toBe(policy("web1"));
  });

  it("with an error is not followed, and each host's reason is visible to its peers", async () => {
    await pushPolicy(stateDir("h1"), ada, () => packed("web1"));
    await follows(1, 1, 1);
    const site = join(directory, "bad.cf");
    writeFileSync(site, "bundle agent main {");
    await pushPolicy(stateDir("h1"), ada, () => packPolicy(site, []));
    await expect
      .poll(() => {
        for (const controller of controllers.values()) controller.tick();
        return hosts.map((host) => controllers.get("h1")?.view.hosts.get(host)?.refusal !== undefined);
      })
      .toEqual([true, true, true]);
    await follows(1, 1, 1);
    const { members } = openFleetHome(stateDir("h1")).members;
    const rollout = controllers.get("h1")?.view ?? { hosts: new Map() };
    const rows = rolloutStates({ self: "h1", members, peers: [status("h2"), status("h3", false)], rollout });
    expect(rows.map(({ host, state, number }) => [host, state, number])).toEqual([
      ["h1", "refused", 1],
      ["h2", "refused", 1],
      ["h3", "unheard", 1],
    ]);
    expect(rows[1]?.reason).toContain("bad.cf:1:");
    expect(notes.filter((note) => note.startsWith("h2 POLICY_REFUSED"))).toHaveLength(1);
  });

  it("is rolled back to an earlier policy or to the hosts' own files under a new number", async () => {
    await pushPolicy(stateDir("h1"), ada, () => packed("web1"));
    await pushPolicy(stateDir("h1"), ada, () => packed("web2"));
    expect(earlierPolicy(stateDir("h1")).number).toBe(1);
    expect(earlierPolicy(stateDir("h1"), 0)).toEqual({ ...ownFiles, number: 0 });
    expect(() => earlierPolicy(stateDir("h1"), 7)).toThrow(/stored here: 1, 2/);
    await pushPolicy(stateDir("h1"), ada, () => ownFiles);
    await follows(3, 3, 3);
    const config = { ...defaultConfig, stateDir: stateDir("h2"), policyPath: ownPolicy() };
    expect(withFollowedPolicy(config).policyPath).toBe(ownPolicy());
  });

  it("is accepted and pushed only with the current fleet key", async () => {
    const document = await pushPolicy(stateDir("h1"), ada, () => packed("web1"));
    deliver(controllers.get("h2"), "h1", { kind: "policy", document: { ...document, number: 9 } });
    expect(reports).toEqual(["bad-proof"]);
    await rotateFleetKey(stateDir("h2"), 0).catch((error: unknown) =>
      expect(error).toMatchObject({ code: "NOT_AUTHORISED" }),
    );
    await expect(pushPolicy(stateDir("h2"), ada, () => ownFiles)).rejects.toMatchObject({ code: "NOT_AUTHORISED" });
  });
});

describe("the files of a policy", () => {
  it("are unpacked byte for byte, without those outside the policy's directory", async () => {
    const site = join(directory, "bytes");
    mkdirSync(site, { recursive: true });
    const bytes = Buffer.from(Array.from({ length: 256 }, (_, index) => index));
    writeFileSync(join(site, "promises.cf"), bytes);
    const { entry, ...content } = packPolicy(join(site, "promises.cf"), [ownPolicy()]);
    const copy = join(directory, "copy");
    const path = await unpackPolicy({ ...content, entry: entry ?? "" }, copy);
    expect(readFileSync(path)).toEqual(bytes);
    expect(filesBelow(copy)).toEqual([path]);
  });

  it("keep their executable bit, while the bundle stays a plain map from names to contents", async () => {
    const site = mkdtempSync(join(directory, "scripts-"));
    for (const name of ["promises.cf", "prüfe.sh"]) writeFileSync(join(site, name), "");
    const pack = () => packPolicy(join(site, "promises.cf"), filesBelow(site));
    const plain = pack();
    chmodSync(join(site, "prüfe.sh"), 0o755);
    const content = pack();
    expect(content.digest).not.toBe(plain.digest);
    const copy = `${site}-copy`;
    await unpackPolicy({ ...content, entry: "promises.cf" }, copy);
    const modes = readdirSync(copy).map((name) => [name, statSync(join(copy, name)).mode & 0o777]);
    expect(Object.fromEntries(modes)).toEqual({ "promises.cf": 0o600, "prüfe.sh": 0o700 });
    const entries = JSON.parse(gunzipSync(Buffer.from(content.bundle, "base64")).toString());
    expect(entries).toEqual({ "promises.cf": "", "prüfe.sh": "", ".berth-executables": expect.any(String) });
  });

  it.each([
    ["on disk", 8 * 1024],
    ["once encoded", 12],
  ])("that exceed the receivers' limit %s are refused, naming the largest file", (_, mib) => {
    const site = mkdtempSync(join(directory, "image-"));
    for (const name of ["promises.cf", "base.img"]) writeFileSync(join(site, name), "");
    truncateSync(join(site, "base.img"), mib * 1024 ** 2);
    expect(() => packPolicy(join(site, "promises.cf"), filesBelow(site))).toThrow(
      expect.objectContaining({
        message: expect.stringContaining("at most 64 MiB"),
        remedy: expect.stringContaining("base.img"),
      }),
    );
  });

  it("are unpacked without blocking the event loop, and are never missing while being replaced", async () => {
    const site = mkdtempSync(join(directory, "many-"));
    const count = 30;
    for (let part = 0; part < count; part += 1) writeFileSync(join(site, `${part}.cf`), "");
    const content = { ...packPolicy(join(site, "0.cf"), filesBelow(site)), entry: "0.cf" };
    const seen: number[] = [];
    let isDone = false;
    const unpacking = unpackPolicy(content, site).finally(() => {
      isDone = true;
    });
    while (!isDone) {
      seen.push(readdirSync(site).length);
      await new Promise(setImmediate);
    }
    await unpacking;
    expect(seen.length).toBeGreaterThan(count);
    expect(new Set(seen)).toEqual(new Set([count]));
  });

  it("that would be written outside the policy's directory are refused", async () => {
    const bundle = gzipSync(JSON.stringify({ "../outside.cf": "x" })).toString("base64");
    await expect(unpackPolicy({ entry: "../outside.cf", bundle, digest: "" }, join(directory, "x"))).rejects.toThrow(
      /not a valid relative file name/,
    );
  });
});
