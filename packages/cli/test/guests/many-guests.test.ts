import { expect, it, vi } from "vitest";
import { run } from "../support/terminal-double.ts";

const fleet = vi.hoisted(() => ({ names: [] as string[], stopped: new Set<string>(), lists: 0, statuses: 0 }));

/** An agent whose guests obey at once, and which has lost their events. */
vi.mock("@berth/agent/api/client", () => ({
  agentClient: () => ({
    async list() {
      fleet.lists += 1;
      const off = { state: "off", host: null, owner: null, stopped: { by: "ann", until: null } };
      const running = { state: "running", host: "h1", owner: "h1" };
      const guest = { promised: "running", protected: true };
      return { items: fleet.names.map((name) => ({ name, ...guest, ...(fleet.stopped.has(name) ? off : running) })) };
    },
    async status() {
      fleet.statuses += 1;
      return { items: [{ jobs: [] }] };
    },
    events: async () => ({ items: [] }),
    async operate({ command, dry_run }: { command: { kind: string; guest: string }; dry_run?: boolean }) {
      if (!dry_run) fleet.stopped[command.kind === "stop" ? "add" : "delete"](command.guest);
      return { host: "h1", asSeenBy: "h1" };
    },
  }),
}));

it("stops and starts many guests with a few lists of them, and waits only once for missing events", async () => {
  fleet.names = Array.from({ length: 100 }, (_, index) => `web${index}`);
  const stop = await run(["stop", ...fleet.names, "--yes", "--socket", "/unused"]);
  expect(stop.exitCode, stop.stderr).toBe(0);
  expect(stop.stderr).toMatch(/web99 is stopped by ann.*a quorum has recorded it.*web0 is off.*web99 is off/s);
  expect(fleet).toMatchObject({ lists: 3, statuses: 1 });

  const start = await run(["start", ...fleet.names, "--socket", "/unused"]);
  expect(start.stderr).toContain("web99 is running on h1.");
  expect(fleet.lists).toBe(4);
}, 30_000);
