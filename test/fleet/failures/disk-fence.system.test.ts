import { chmodSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import { launcher } from "../../support/fleet/fleet-host.ts";
import { executingOn, overlapMs } from "../../support/fleet/run-record.ts";

vi.setConfig({ testTimeout: 300_000 });

/** A fence command that logs its arguments to `asked`, and fails until the file `power` exists. */
const fence = `#!/bin/sh
cd "$(dirname "$0")"
echo "$@" >> asked
[ -e power ] || { echo "the power switch does not answer" >&2; exit 1; }
`;

it("starts a failed host's guest only after the disk_fence command succeeds", async () => {
  await using fleet = await Fleet.start({
    guests: [{ name: "db1", disk: "unlocked" }],
    config: ["disk_fence: /etc/berth/fence --outlet 3"],
    prepare: (hosts) => {
      for (const host of hosts) {
        writeFileSync(host.disk("/etc/berth/fence"), fence);
        chmodSync(host.disk("/etc/berth/fence"), 0o755);
      }
    },
  });
  const lost = await fleet.knownOwnerOf("db1");
  const others = fleet.hosts.filter((host) => host !== lost);
  expect(others.some((host) => existsSync(host.disk("/etc/berth/asked")))).toBe(false);

  await lost.powerCut();
  const explained = async () => {
    const outputs = await Promise.all(others.map((host) => host.libvirtd.run(launcher, "explain", "db1")));
    return outputs.map(({ stdout }) => stdout).join("\n");
  };
  const isExplained = async () => expect(await explained()).toContain("the power switch does not answer");
  await vi.waitFor(isExplained, 60_000);
  expect(executingOn(await fleet.recorder.look(), "db1")).toEqual([]);

  for (const host of others) writeFileSync(join(host.disk("/etc/berth"), "power"), "");
  const elsewhere = (record: Parameters<typeof executingOn>[0]) => executingOn(record, "db1").length === 1;
  const { spans } = await fleet.until("db1 executes on another host", elsewhere, { withinMs: 90_000 });
  expect(overlapMs(spans)).toBe(0);
  const owner = await fleet.ownerOf("db1");
  expect(readFileSync(owner.disk("/etc/berth/asked"), "utf8")).toContain(`--outlet 3 ${lost.name} db1\n`);
});
