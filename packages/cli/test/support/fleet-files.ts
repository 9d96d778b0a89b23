import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeFleet } from "@berth/agent/membership/make-fleet";
import { afterAll, beforeAll, beforeEach } from "vitest";
import { type ShownFleet, showFleet } from "./shown-agent.ts";

/**
 * Provides the state directories of fleet `shop` on five hosts, matching the fake agent's snapshot: h1, h2 and w vote,
 * h2 owns web2, h3 owns web3, and h4 owns nothing. They are created once per test file; each test gets its own copy and
 * fake agent.
 */
export function useFleetFiles(take: (shown: ShownFleet) => void): void {
  let made = "";
  beforeAll(async () => {
    made = await makeFleetFiles();
    // Syncing five stores to disk takes a second, or much longer on a busy machine.
  }, 60_000);
  afterAll(() => rmSync(made, { recursive: true }));
  beforeEach(async () => {
    const shown = await showFleet();
    cpSync(made, shown.folder, { recursive: true });
    take(shown);
  });
}

async function makeFleetFiles(): Promise<string> {
  const made = mkdtempSync(join(tmpdir(), "berth-fleet-files-"));
  const hosts = ["h1", "h2", "w", "h3", "h4"].map((host) => ({
    ...{ host, stateDir: join(made, host), listen: ["/ip4/192.0.2.1/tcp/7946"], hypervisor: host !== "w" },
  }));
  await makeFleet(hosts, { fleet: "shop", voters: 3 });
  return made;
}
