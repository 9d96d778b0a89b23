import type { AgentSnapshot } from "@berth/agent/status/agent-snapshot";
import { beforeEach, describe, expect, it } from "vitest";
import { type FakeAgent, startFakeFleet } from "../support/fake-agent.ts";
import { fleetSnapshot } from "../support/fleet-fixture.ts";
import { run } from "../support/terminal-double.ts";

let agent: FakeAgent;
beforeEach(async () => {
  ({ agent } = await startFakeFleet());
  agent.setSnapshot(fleetSnapshot({ books: placementSnapshot(1_000_000) }));
});

/** Builds a placement snapshot in which h1 and h2 have 8 GB free and only h2 may run batch1. */
function placementSnapshot(memoryKib: number): NonNullable<AgentSnapshot["books"]> {
  const open = {
    weight: 1,
    capacityKib: Number.POSITIVE_INFINITY,
    freeKib: 8_000_000,
    closed: undefined,
    isHeld: false,
  };
  const hosts = ["h1", "h2"].map((host) => ({
    ...open,
    host,
    matches: new Set(["any", host]),
    prefers: new Set<string>(),
  }));
  const guests = Object.entries({ web1: "h1", db1: "h1", web2: "h2", web3: "h3", batch1: "h2" }).map(
    ([guest, host]) => {
      return { guest, host, memoryKib, wishes: {}, placementKey: guest === "batch1" ? "h2" : "any" };
    },
  );
  return () => ({ hosts, guests });
}

const plan = (line: string) => run(["plan", ...line.split(" "), "--socket", agent.socketPath]);
const rows = (stdout: string) =>
  Object.fromEntries(JSON.parse(stdout).items.map((item: { name: string; next: string }) => [item.name, item.next]));

describe("the failover plan", () => {
  it("shows where a lost host's guests would go, and which have no destination", async () => {
    const { gossip } = fleetSnapshot();
    const batch = structuredClone(gossip.find(({ what }) => what.key === "guest/web2")) as (typeof gossip)[number];
    const copy = { ...batch.what, key: "guest/batch1", body: { ...batch.what.body, guest: "batch1", uuid: "u" } };
    agent.setSnapshot(
      fleetSnapshot({
        books: placementSnapshot(1_000_000),
        gossip: [...gossip, { ...batch, what: copy } as (typeof gossip)[number]],
      }),
    );
    const { exitCode, stdout, stderr } = await plan("--without h2 -o json");
    expect({ exitCode, items: rows(stdout) }).toMatchObject({ exitCode: 0, items: { web2: "h1", batch1: null } });
    expect(Object.keys(rows(stdout))).not.toContain("web1");
    expect(stderr).toContain("1 guest that no other host could run: batch1.");
  });

  it("warns if the loss would break quorum", async () => {
    const { stdout, stderr } = await plan("--without h2,w -o json");
    expect(JSON.parse(stdout).voters).toEqual({ left: 1, needed: 2, total: 3 });
    expect(stderr).toContain("every guest would be paused");
    expect((await plan("--without h2,w")).stdout).toMatch(/^web2 +running on h2 +h1 \(needs quorum\)/m);
  });

  it("shows each guest's destination for the loss of its own host", async () => {
    const { stdout } = await plan("--fleet");
    expect(stdout).toMatch(/^GUEST +NOW +IF THAT IS LOST +WHY/);
    expect(stdout).toMatch(/^web1 +running on h1 +h2/m);
    expect(stdout).toMatch(/^web2 +running on h2 +h1/m);
  });

  it("accounts for capacity used by guests placed earlier in the plan", async () => {
    agent.setSnapshot(fleetSnapshot({ books: placementSnapshot(6_000_000) }));
    const { stdout } = await plan("--without h1 -o json");
    const next = Object.values(rows(stdout));
    expect(next.filter((host) => host === "h2")).toHaveLength(1);
    expect(next.filter((host) => host === null).length).toBeGreaterThan(0);
  });

  it("rejects an unknown host, and a policy file with --fleet", async () => {
    expect((await plan("--without h9")).exitCode).toBe(4);
    expect((await plan("site.cf --fleet")).exitCode).toBe(64);
  });
});
