/** Which tests belong to which sources. This is data, because imports do not show what a spawned agent uses. */
export interface Area {
  /** Path prefixes. A change below one of them moves the area's suites to the front of the rotation. */
  readonly sources: readonly string[];
  readonly suites: readonly string[];
  /** Globs of the files that CI runs. If CI takes too long, shorten a file; every area must keep one. */
  readonly gate: readonly string[];
}

const inPackages = (...names: string[]) => names.map((name) => `packages/${name}/src/`);
const inAgent = (...names: string[]) => names.map((name) => `packages/agent/src/${name}/`);
const failures = (...names: string[]) => names.map((name) => `test/fleet/failures/${name}.system.test.ts`);
const storage = [...inPackages("storage"), ...inAgent("storage", "pools"), "deploy/systemd/", "deploy/fence/"];

export const areas: Readonly<Record<string, Area>> = {
  protocol: {
    sources: inPackages("claims", "records", "sim"),
    suites: ["integration", "faults", "seeds", "mutation"],
    gate: [
      "packages/sim/test/seeds/seeds-{crashes,jobs,pins,regressions,replicas,stores}.integration.test.ts",
      "packages/sim/test/mutants/mutants.integration.test.ts",
    ],
  },
  faults: {
    sources: inPackages("agent", "claims", "dead-man", "fleet", "host-policy", "p2p", "runtime"),
    suites: ["integration", "system", "faults", "bench"],
    // `npm test` adds a partition and the failures of an agent.
    gate: [
      ...failures("default-profile", "lost-store", "disk-lock", "wall-clock"),
      "packages/agent/test/drivers/libvirt-connection.system.test.ts",
      "packages/fleet/test/store/record-store.system.test.ts",
    ],
  },
  fencing: {
    sources: [
      ...inPackages("dead-man"),
      ...inAgent("storage/fencing"),
      "deploy/watchdog.sh",
      "deploy/feed-watchdog.sh",
      "deploy/systemd/",
    ],
    suites: ["watchdog", "vm"],
    gate: ["packages/dead-man/test/job-tools.system.test.ts", ...failures("disk-fence")],
  },
  standby: {
    sources: [...inAgent("daemon", "core"), ...inPackages("dead-man", "p2p"), "deploy/systemd/"],
    suites: ["standby"],
    gate: ["test/fleet/standby/stopped-guest.system.test.ts"],
  },
  membership: {
    sources: [...inPackages("p2p", "fleet"), ...inAgent("membership"), "packages/cli/src/membership/"],
    suites: ["integration", "firewall"],
    gate: [
      "packages/p2p/test/hostile-peers.integration.test.ts",
      "test/fleet/operations/member-changes.integration.test.ts",
    ],
  },
  policy: {
    sources: [...inPackages("policy", "host-policy", "planner", "model", "domain-xml"), "packages/cli/src/editor/"],
    suites: ["integration", "system", "editor"],
    gate: [
      "packages/policy/test/*/*.integration.test.ts",
      "packages/agent/test/converge/{dry-run-wire,resources}.system.test.ts",
      "packages/cli/test/commands/import.system.test.ts",
    ],
  },
  cost: {
    sources: [
      ...inPackages("policy", "host-policy", "planner"),
      ...inAgent("rollout", "converge", "commands", "jobs", "status", "api/page"),
    ],
    suites: ["cost"],
    gate: ["test/cost/*.test.ts"],
  },
  drivers: {
    sources: inPackages("drivers", "node-libvirt"),
    suites: ["system", "containers", "debian13", "moto", "vsphere", "xen"],
    gate: [
      "packages/agent/test/drivers/qemu-contract.system.test.ts",
      "packages/node-libvirt/test/daemon.system.test.ts",
    ],
  },
  "state records": {
    sources: [...inPackages("records"), ...inAgent("storage/records", "guests")],
    suites: ["differential", "firmware"],
    gate: ["test/differential/differential.system.test.ts"],
  },
  "placement and migration": {
    sources: [...inPackages("claims"), ...inAgent("migration", "readiness")],
    suites: ["moves", "placement"],
    gate: ["test/fleet/migration/live-move.system.test.ts"],
  },
  "guest commands": {
    sources: [...inAgent("operations", "commands", "jobs"), ...inPackages("records"), "packages/cli/src/guests/"],
    suites: ["copies", "disks", "tasks", "interruptions", "life", "everyday", "vm"],
    gate: ["test/fleet/disks/commands.system.test.ts", "packages/storage/test/{failed-writes,ova}.system.test.ts"],
  },
  backups: {
    sources: [...inAgent("commands", "jobs"), "packages/records/src/backups/", "packages/storage/src/backups/"],
    suites: ["system", "backups", "backup-contents"],
    gate: ["test/fleet/backups/restores.system.test.ts", "packages/storage/test/backups/writer.system.test.ts"],
  },
  lifetime: {
    sources: inPackages("agent", "claims", "cli", "dead-man", "fleet", "host-policy", "planner", "records", "storage"),
    suites: ["lifetime", "lifetime-pools"],
    gate: ["test/lifetime/fixed-sequence.system.test.ts"],
  },
  API: {
    sources: inAgent("api", "operations", "status/items"),
    suites: ["integration"],
    gate: ["packages/agent/test/api/api-contract.integration.test.ts"],
  },
  site: {
    sources: [...inAgent("notify"), "packages/cli/src/maintenance/", "packages/cli/src/shutdown/", "deploy/examples/"],
    suites: ["site"],
    gate: ["test/fleet/site/commands.integration.test.ts"],
  },
  Ceph: { sources: storage, suites: ["storage", "pools"], gate: ["test/storage/pools/ceph-pool.system.test.ts"] },
  "NFS and DRBD": {
    sources: [...storage, "deploy/drbd-fence-peer"],
    suites: ["storage", "pools"],
    gate: ["test/storage/pools/pool-failover.system.test.ts", "test/storage/nfs-cache.system.test.ts"],
  },
  "status page": {
    sources: [...inAgent("api", "status"), "deploy/prometheus/", "deploy/grafana/"],
    suites: ["monitoring"],
    gate: ["test/fleet/page/status-page.integration.test.ts"],
  },
  Cockpit: {
    sources: ["packages/cockpit/", ...inAgent("api/page")],
    suites: ["cockpit", "life"],
    gate: ["test/fleet/cockpit/one-host.system.test.ts"],
  },
  tutorial: {
    sources: [...inPackages("cli"), ...inAgent("status"), "docs/"],
    suites: ["transcript", "manual", "tutorial", "vmware"],
    gate: ["test/manual/tutorial.system.test.ts"],
  },
  demonstration: {
    sources: inPackages("sandbox", "cli"),
    suites: ["integration"],
    gate: ["packages/cli/test/simulation/demonstration.integration.test.ts"],
  },
  compose: {
    sources: ["deploy/", "docker-compose.yml"],
    suites: ["compose"],
    gate: ["test/platform/compose/compose.system.test.ts"],
  },
  package: {
    sources: ["deploy/", "packages/cli/build/", "packages/cli/bin/"],
    suites: ["integration", "package", "ansible", "firewall"],
    gate: ["test/platform/deploy/{package-upgrade,shutdown-order}.system.test.ts"],
  },
  compatibility: {
    sources: [...inPackages("cli", "records"), ...inAgent("api", "guests", "operations", "commands", "jobs", "status")],
    suites: ["compatibility"],
    gate: ["test/fleet/compatibility/stopped.system.test.ts"],
  },
  upgrade: {
    sources: [
      "deploy/",
      ...inPackages("claims", "fleet", "p2p", "records"),
      ...inAgent("api", "operations", "commands", "jobs"),
    ],
    suites: ["upgrade", "releases"],
    gate: [
      "test/platform/deploy/package-upgrade.system.test.ts",
      "packages/agent/test/daemon/old-state.integration.test.ts",
    ],
  },
};

export function sourcesOf(suite: string): readonly string[] {
  return Object.values(areas).flatMap(({ sources, suites }) => (suites.includes(suite) ? sources : []));
}
