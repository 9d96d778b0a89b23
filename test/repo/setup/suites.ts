/** A file's suffix puts it into one of the three tiers, unless an extended suite lists it. */
import type { PrerequisiteName } from "./prerequisites.ts";

export interface Suite {
  readonly description: string;
  /** Globs, relative to the repository's root. */
  readonly files: readonly string[];
  /** Prerequisites of every test in the suite. A test or file can add more with Vitest's `tags` or `@module-tag`. */
  readonly needs: readonly PrerequisiteName[];
  /** If no other kind of suite is selected, runs the tests in a network namespace that has only loopback. */
  readonly loopbackOnly?: true;
}

export const tiers = {
  unit: { description: "no daemons, no long simulations", files: ["**/*.test.ts"], needs: [] },
  integration: {
    description: "seed sweeps, mutants, real agents on the embedded hypervisor, the bundle",
    files: ["**/*.integration.test.ts"],
    needs: [],
  },
  system: { description: "real libvirt and QEMU", files: ["**/*.system.test.ts"], needs: ["libvirt"] },
} as const satisfies Record<string, Suite>;

/** Suites that are too slow for `npm test` or need large packages. Run one with `npm run test:extended -- NAME`. */
export const extendedSuites: Readonly<Record<string, Suite>> = {
  ansible: {
    description: "the Ansible playbooks for hosts and for guests, on systemd hosts",
    files: ["test/platform/deploy/ansible*.system.test.ts"],
    needs: ["libvirt", "systemd-host", "ansible", "fuse"],
  },
  "backup-contents": {
    description: "the files in a backup through libguestfs, the boot of a backup, and the undoing of a restore",
    files: [
      "test/fleet/backups/contents/*.system.test.ts",
      "packages/storage/test/backups/{guest-files,guestfish}.system.test.ts",
    ],
    needs: ["libvirt", "fuse", "agent-guest", "guestfish"],
  },
  backups: {
    description: "backups and restores of guests, and the rebuild of a fleet that has lost every machine and disk",
    files: ["test/fleet/backups/*.system.test.ts"],
    needs: ["libvirt", "fuse", "virtnbdbackup"],
  },
  bench: {
    description: "each part of the benchmark at a tiny size, without judging its times",
    files: ["test/bench/bench.system.test.ts", "test/bench/soak.integration.test.ts"],
    needs: ["libvirt", "cfengine", "dpkg", "time", "fuse", "borg", "restic", "virtnbdbackup", "latest-release"],
  },
  copies: {
    description: "every command that copies a disk, on storage that fails early, late or only at the last flush",
    files: ["test/fleet/disks/failed-*.system.test.ts"],
    needs: ["libvirt", "fuse", "loop"],
  },
  cost: {
    description: "the calls, evaluations, ballots, syncs and snapshots of one change, against committed counts",
    files: ["test/cost/*.test.ts"],
    needs: ["libvirt"],
  },
  cockpit: {
    description: "the Cockpit page in Chromium, on one systemd host with ROM guests",
    files: ["test/fleet/cockpit/*.test.ts"],
    needs: ["libvirt", "systemd-host", "chromium", "life-packages"],
  },
  compatibility: {
    description: "the same commands on the latest release and on this code, compared by exit code, JSON and files",
    files: ["test/fleet/compatibility/*.system.test.ts"],
    needs: ["libvirt", "fuse", "latest-release"],
  },
  compose: {
    description: "the fleet of docker-compose.yml, in a private Docker engine",
    files: ["test/platform/compose/*.system.test.ts"],
    needs: ["docker"],
  },
  containers: {
    description: "Linux containers as guests",
    files: ["**/container*.system.test.ts"],
    needs: ["libvirt", "lxc"],
  },
  debian13: {
    description:
      "Debian 13: the gate's system and fault tests, the tutorial's transcript, and a rolling upgrade from Debian 12",
    files: ["test/platform/debian13/*.test.ts"],
    needs: ["libvirt", "systemd-host", "debian13", "agent-guest"],
  },
  differential: {
    description: "360 random and all short storage sequences, on a fleet and on plain libvirt",
    files: ["test/differential/{fresh-sequences,reported-differences}.system.test.ts"],
    needs: ["libvirt", "virtinst"],
  },
  disks: {
    description: "every command that can delete data, and another tool's backups, judged by the contents of the disks",
    files: [
      "test/fleet/disks/{backup,commands,dissolve,failover,half-copies,interruptions,reused-names,volumes}.system.test.ts",
      "test/fleet/disks/{seed-secrets,unrecorded-*}.system.test.ts",
    ],
    needs: ["libvirt", "fuse", "virtnbdbackup"],
  },
  editor: {
    description: "the language server in Emacs",
    files: ["packages/cli/test/editor/emacs.integration.test.ts"],
    needs: ["emacs"],
  },
  everyday: {
    description: "everyday work with guests on real hosts",
    files: ["test/fleet/everyday/*.test.ts"],
    needs: ["libvirt", "agent-guest", "systemd-host", "cloud-image"],
  },
  faults: {
    description: "the long fault scenarios, on real hosts, on the embedded hypervisor and in the simulator",
    files: [
      "test/fleet/failures/*.system.test.ts",
      "test/fleet/operations/fencing.integration.test.ts",
      "test/fleet/placement/operators.integration.test.ts",
      "test/support/fleet/fleet.system.test.ts",
      "packages/agent/test/converge/kill-anywhere.system.test.ts",
      "packages/agent/test/daemon/{agent-failures,hypervisor-away,old-state}.integration.test.ts",
      "packages/dead-man/test/{dead-man,disks,job-tools}.system.test.ts",
      "packages/agent/test/drivers/cloud/cloud-fleet.integration.test.ts",
      "packages/agent/test/drivers/libvirt-connection.system.test.ts",
      "packages/fleet/test/store/record-store.system.test.ts",
      "packages/cli/test/library-faults.integration.test.ts",
      "packages/*/test/**/simulation.integration.test.ts",
      "packages/p2p/test/**/{hostile-peers,paths,silent-losses,suspicion}.integration.test.ts",
      "packages/sim/test/seeds/seeds-{adoption,blocked,crashes,data,former,maintenance,pins,replicas,resets,site,stores}.integration.test.ts",
    ],
    needs: ["libvirt", "fuse"],
  },
  firewall: {
    description: "the firewalld and ufw definitions, blocked ports and doctor's probes on systemd hosts",
    files: ["test/platform/firewall/*.system.test.ts"],
    needs: ["libvirt", "systemd-host", "firewalls", "ansible"],
  },
  firmware: {
    description: "a real Linux guest with UEFI and TPM through snapshot, power cuts and live migration",
    files: ["test/fleet/firmware/*.test.ts"],
    needs: ["libvirt", "systemd-host", "linux-guest"],
  },
  interruptions: {
    description: "every command that changes a guest, with each fault before, during and after each of its steps",
    files: ["test/fleet/jobs/*.system.test.ts"],
    needs: ["libvirt", "fuse"],
  },
  life: {
    description: "a guest's whole life by command and in Cockpit, with installation by PXE and backups",
    files: ["test/fleet/life/*.test.ts"],
    needs: ["libvirt", "systemd-host", "cloud-image", "chromium", "life-packages", "fuse", "virtnbdbackup"],
  },
  lifetime: {
    description: "long sequences of all commands, with reused names and degraded hosts, against a model",
    files: ["test/lifetime/*.system.test.ts"],
    needs: ["libvirt", "fuse"],
  },
  "lifetime-pools": {
    description: "the lifetime test on Ceph and on DRBD",
    files: ["test/lifetime/pools/*.system.test.ts"],
    needs: ["libvirt", "fuse", "ceph", "storage-lab"],
  },
  manual: {
    description: "the transcripts of the operations manual, typed on systemd hosts",
    files: ["test/manual/{guests,hosts,maintenance,operations,pools}.system.test.ts"],
    needs: ["libvirt", "systemd-host", "fuse", "guestfish", "restic"],
  },
  monitoring: {
    description: "the status page in Chromium, alerts and dashboard in promtool",
    files: ["test/fleet/page/*.test.ts", "test/platform/deploy/prometheus/promtool.integration.test.ts"],
    needs: ["chromium", "promtool"],
  },
  moto: {
    description: "the EC2 driver against moto, an independent implementation of the API",
    files: ["packages/agent/test/drivers/cloud/moto.system.test.ts"],
    needs: ["moto"],
    loopbackOnly: true,
  },
  moves: {
    description: "live migration under cut links and power cuts, with UEFI and TPM",
    files: ["test/fleet/migration/long/*.test.ts"],
    needs: ["libvirt"],
  },
  mutation: {
    description:
      "100 random mechanical mutants of the record, start, replica and stop code, of which 90 must be caught",
    files: ["test/repo/mutation/mutation.integration.test.ts"],
    needs: [],
  },
  package: {
    description: "installation, upgrade, rollback and removal of the Debian package under systemd",
    files: [
      "test/platform/deploy/package-lifecycle.system.test.ts",
      "test/platform/deploy/package-upgrade.system.test.ts",
      "test/platform/deploy/shutdown-order.system.test.ts",
      "test/platform/deploy/watchdog-unit.system.test.ts",
    ],
    needs: ["libvirt", "systemd-host", "outdated-package", "latest-package"],
  },
  placement: {
    description: "holds, crashes, memory shortage, broken hosts, and each verdict beside a real start and migration",
    files: ["test/fleet/placement/*.system.test.ts"],
    needs: ["libvirt", "gcc"],
  },
  pools: {
    description: "every command on pools of NFS, Ceph and DRBD, and new guests in a shared thin pool",
    files: ["test/storage/pools/*.test.ts"],
    needs: ["libvirt", "ceph", "virtnbdbackup", "storage-lab", "systemd-host", "latest-package", "outdated-package"],
  },
  releases: {
    description:
      "a rolling upgrade from the package of the previous release and back, with a UEFI guest and a failover",
    files: ["test/platform/deploy/release-upgrade.system.test.ts", "test/fleet/operations/mixed-*.system.test.ts"],
    needs: ["libvirt", "systemd-host", "linux-guest", "latest-package"],
  },
  seeds: {
    description: "the simulator on 2,300 more seeds",
    files: ["packages/sim/test/seeds/seeds-long-*.test.ts"],
    needs: [],
  },
  site: {
    description: "a UPS, rolling reboots and notifications on systemd hosts with a real Linux guest",
    files: ["test/fleet/site/*.system.test.ts"],
    needs: ["libvirt", "systemd-host", "linux-guest", "site-packages"],
  },
  standby: {
    description: "crashes and crash loops of agents, on real hosts and under systemd with the package and a witness",
    files: ["test/fleet/standby/*.test.ts"],
    needs: ["libvirt", "systemd-host"],
  },
  storage: {
    description: "failover and fencing on Ceph, and on NFS, iSCSI and DRBD in User-mode Linux",
    files: ["test/storage/*.test.ts"],
    needs: ["libvirt", "ceph", "fence-agents", "storage-lab"],
  },
  tasks: {
    description: "guest commands with a guest agent, on full storage, on templates, and with a backup after each",
    files: [
      "test/fleet/disks/{alias-commands,aliases,backup-after-commands,full-storage,snapshots}.system.test.ts",
      "test/fleet/disks/{pending-disks,unstarted}.system.test.ts",
    ],
    needs: ["libvirt", "fuse", "virtnbdbackup", "agent-guest"],
  },
  transcript: {
    description: "the tutorial's transcript, typed on systemd hosts with guests that have no operating system",
    files: ["test/manual/tutorial.system.test.ts"],
    needs: ["libvirt", "systemd-host", "fuse"],
  },
  tutorial: {
    description: "an imported Linux guest on stock hosts: failover, live migration, no synced write lost",
    files: ["test/manual/tutorial/*.test.ts"],
    needs: ["libvirt", "systemd-host", "linux-guest"],
  },
  upgrade: {
    description:
      "a host-by-host upgrade from the previous release, removals during one, and a host of an older release",
    files: ["test/fleet/failures/mixed-*.integration.test.ts"],
    needs: ["latest-release", "outdated-release"],
  },
  vm: {
    description: "a whole Debian machine in QEMU, with a watchdog device",
    files: ["test/platform/vm/*.test.ts"],
    needs: ["libvirt", "vm-image", "latest-package"],
  },
  vmware: {
    description: "imports of OVAs through virt-v2v: failed ones, and a Debian guest until it fails over",
    files: ["test/manual/vmware/*.test.ts"],
    needs: ["libvirt", "systemd-host", "fuse", "ova", "chromium", "life-packages"],
  },
  vsphere: {
    description: "the vSphere driver against VMware's simulator",
    files: ["**/vsphere-*.integration.test.ts"],
    needs: ["vsphere-simulator"],
  },
  watchdog: {
    description: "the choice of watchdog devices and the time until their reset, in small emulated machines",
    files: ["test/platform/watchdog/*.test.ts"],
    needs: ["watchdog-machine"],
  },
  xen: {
    description: "Xen hosts, booted in QEMU",
    files: ["test/platform/vm/xen/*.test.ts"],
    needs: ["libvirt", "vm-image"],
  },
};

export const suites: Readonly<Record<string, Suite>> = { ...tiers, ...extendedSuites };

/** The names that select files on a command line. */
export const selectors: Readonly<Record<string, Pick<Suite, "description">>> = {
  quick: { description: "what `npm test` runs: the three tiers without their slow files" },
  gate: { description: "what CI runs: quick, and a real case of each area" },
  ...suites,
};

/** Globs of the files that a suite's own globs match, but that belong to a more specific suite. */
export function excludedFrom(name: string): readonly string[] {
  if (name in extendedSuites) return [];
  const extended = Object.values(extendedSuites).flatMap(({ files }) => files);
  return name === "unit" ? [...tiers.integration.files, ...tiers.system.files, ...extended] : extended;
}

/** Prints the list of suites and exits, unless `names` is non-empty and contains only known suites. */
export function requireSuites(names: readonly string[], command: string): void {
  const unknown = names.filter((name) => !Object.hasOwn(selectors, name));
  if (names.length > 0 && unknown.length === 0) return;
  const problem = unknown.length > 0 ? `There is no test suite "${unknown[0]}".` : "Name a test suite.";
  console.error([`${problem} Usage: npm run ${command} -- NAME...`, "", suiteList(extendedSuites)].join("\n"));
  process.exit(2);
}

export function suiteList(listed: typeof selectors): string {
  return Object.entries(listed)
    .map(([name, { description }]) => `  ${name.padEnd(15)} ${description}`)
    .join("\n");
}
