import { globSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { expect, it } from "vitest";
import { checkLinks } from "../repo/tidy/links.ts";

const root = join(import.meta.dirname, "../..");
const read = (path: string) => readFileSync(join(root, path), "utf8");
const paths = globSync("docs/**/*.md", { cwd: root });
const pages = paths.map((path) => ({ path, text: read(path) }));

/** The findings of release 0.5.0. Status and the alerts link to a section for each. */
const releasedFindings = `
  affinity_broken agent_down backup_damaged backup_overdue clock_skew cordoned dead_man disk_awaited disk_unencrypted
  draining failover_unchecked fleet_key_alone fleet_shutdown guest_agent_silent guest_crashing guest_io_error
  guest_misplaced guest_nowhere guest_state_unknown guest_stopped guest_storage_lost guest_twice guest_unresponsive
  guest_unseen guest_uplink_down held held_host_away hold_ends_unheard host_avoided host_silent host_trouble
  hypervisor_silent job_failed job_waits lease_channel_blocked link_cut link_flapping maintenance maintenance_failed
  memory_promised_twice mtu_black_hole network_lost no_failover no_lease no_policy no_spare_room no_spare_voter
  notify_failing one_replica order_stored policies_differ policy_drifted policy_findings pool_failing port_blocked
  promise_not_kept promise_weakened quorum_powered_off recent_alarms replica_suspended replica_unmanaged slow_voters
  store_nearly_full store_unreachable uuid_twice`;

/** What the messages, units, alerts and configuration files of the previous release, 0.5.0, name. */
const releasedLinks = [
  "api.md",
  "configuration.md",
  "drbd.md",
  "editors.md",
  "failover.md#guests-that-cannot-fail-over",
  "failures.md",
  "failures.md#quorum-is-lost",
  "fencing.md",
  "installation.md",
  "installation.md#redundant-networks",
  "installation.md#watchdog-device",
  "lvm.md",
  "maintenance.md",
  "nfs.md#nfs-fence",
  "other-tools.md#vmware",
  "pools.md",
  "troubleshooting.md",
  ...releasedFindings
    .trim()
    .split(/\s+/)
    .map((finding) => `troubleshooting.md#${finding}`),
];

function broken(links: readonly string[]): readonly string[] {
  const probe = { path: "probe.md", text: links.map((link) => `[link](docs/${link})`).join("\n") };
  return checkLinks([probe, ...pages], paths).flatMap(({ at, problem }) => (at.startsWith(probe.path) ? problem : []));
}

it("notices a missing page and a missing heading", () => {
  expect(broken(["missing.md", "api.md#missing", "api.md#limits"])).toHaveLength(2);
});

it("keeps every page and heading that a message or alert of the previous release names", () => {
  expect(broken(releasedLinks)).toEqual([]);
});

it("has every page and heading that today's messages and alerts name", () => {
  const files = globSync(["packages/*/src/**/*.ts", "deploy/**/*.{yaml,service}"], { cwd: root });
  const links = files.flatMap((file) => read(file).match(/(?<=\bdocs\/)[\w/-]+\.md(?:#[\w-]+)?/g) ?? []);
  expect(links).toContain("troubleshooting.md#guest_twice");
  expect(broken(links)).toEqual([]);
});

it("lists every page on the manual's first one", () => {
  const [, contents = ""] = read("docs/README.md").split("## All pages");
  const unlisted = paths.filter((path) => !contents.includes(`(${relative("docs", path)})`));
  expect(unlisted).toEqual(["docs/README.md"]);
});
