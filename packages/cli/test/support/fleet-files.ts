import { cpSync } from "node:fs";
import { join } from "node:path";
import { makeFleet } from "@berth/fleet/membership/make-fleet";
import { beforeAll, beforeEach } from "vitest";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";
import { type FakeFleet, startFakeFleet } from "./fake-agent.ts";

/**
 * Provides the state directories of fleet `shop` on five hosts, matching the fake agent's snapshot: h1, h2 and w vote,
 * h2 owns web2, h3 owns web3, and h4 owns nothing. They are created once per test file; each test gets its own copy and
 * fake agent.
 */
export function useFleetFiles(take: (fixture: FakeFleet) => void): void {
  const template = suiteDirectory();
  beforeAll(async () => {
    await makeFleetFiles(template);
    // Syncing five stores to disk takes a second, or much longer on a busy machine.
  }, 60_000);
  beforeEach(async () => {
    const fixture = await startFakeFleet();
    cpSync(template, fixture.directory, { recursive: true });
    take(fixture);
  });
}

async function makeFleetFiles(template: string): Promise<void> {
  const hosts = ["h1", "h2", "w", "h3", "h4"].map((host) => ({
    host,
    stateDir: join(template, host),
    listen: ["/ip4/192.0.2.1/tcp/7946"],
    hypervisor: host !== "w",
  }));
  await makeFleet(hosts, { fleet: "shop", voters: 3 });
}
