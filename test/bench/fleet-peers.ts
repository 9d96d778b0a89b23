/**
 * The systems that Berth is compared with. Each is installed from Debian's packages and runs on three bare hosts. The
 * benchmark measures the time from a power cut to failover, and the latency of a durable write. Each system installs
 * only its own packages, so a failed installation does not affect the others.
 */
import { spawnSync } from "node:child_process";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { measureEtcd } from "./fleet-etcd.ts";
import type { FleetFigure } from "./fleet-figures.ts";
import { measureKeepalived } from "./fleet-keepalived.ts";
import { debianTokenMs, measurePacemaker, type PacemakerCase, pacemakerPackages } from "./fleet-pacemaker.ts";
import { measureSbd, sbdProgram } from "./fleet-sbd.ts";
import { measureSerf } from "./fleet-serf.ts";

export interface Peer {
  readonly name: string;
  /** The required Debian packages, each with a file that shows that it is installed. */
  readonly packages: Readonly<Record<string, string>>;
  /** Yields all figures so far after each run. `directory` is for data and logs. */
  readonly measure: (directory: string, runs: number) => AsyncGenerator<readonly FleetFigure[]>;
}

const common = { tini: "/usr/bin/tini", iproute2: "/usr/sbin/ip" };

const pacemakerCases: readonly PacemakerCase[] = [
  { name: "pacemaker + corosync", tokenMs: debianTokenMs, stonith: false },
  { name: "pacemaker + corosync, token 1 s", tokenMs: 1000, stonith: false },
  { name: "pacemaker + corosync, stonith", tokenMs: debianTokenMs, stonith: true },
  { name: "pacemaker + corosync, token 1 s, stonith", tokenMs: 1000, stonith: true },
];

export const peers: readonly Peer[] = [
  {
    name: "pacemaker",
    packages: { ...common, ...pacemakerPackages },
    async *measure(directory, runs) {
      for await (const times of measurePacemaker(directory, pacemakerCases, runs)) {
        yield times.flatMap((ms, index) => takeovers(pacemakerCases[index]?.name ?? "", ms));
      }
    },
  },
  {
    name: "pacemaker-sbd",
    packages: { ...common, ...pacemakerPackages },
    async *measure(directory, runs) {
      for await (const ms of measureSbd(directory, runs)) yield takeovers(sbdProgram, ms);
    },
  },
  {
    name: "etcd",
    packages: { ...common, "etcd-server": "/usr/bin/etcd", "etcd-client": "/usr/bin/etcdctl" },
    async *measure(directory, runs) {
      for await (const { takeovers: ms, writes, locks } of measureEtcd(directory, runs)) {
        yield [
          ...takeovers("etcd lock, lease 2 s", ms),
          { group: "claim", program: "etcd, one write", ms: writes },
          { group: "claim", program: "etcd, a lock", ms: locks },
        ];
      }
    },
  },
  {
    name: "keepalived",
    packages: { ...common, keepalived: "/usr/sbin/keepalived" },
    async *measure(directory, runs) {
      for await (const ms of measureKeepalived(directory, runs)) yield takeovers("keepalived, advert 1 s", ms);
    },
  },
  {
    name: "serf",
    packages: { ...common, serf: "/usr/bin/serf" },
    async *measure(directory, runs) {
      for await (const ms of measureSerf(directory, runs)) yield takeovers("serf, detection only", ms);
    },
  },
];

function takeovers(program: string, ms: readonly number[]): readonly FleetFigure[] {
  return ms.length === 0 ? [] : [{ group: "failover", program, ms }];
}

/** @throws Error that explains why the system cannot be measured on this machine */
export function install({ packages }: Pick<Peer, "packages">): void {
  const missing = Object.entries(packages).flatMap(([name, file]) => (existsSync(file) ? [] : [name]));
  if (process.getuid?.() !== 0) throw new Error("namespaces need root");
  if (missing.length === 0) return;
  if (!existsSync("/usr/bin/apt-get")) throw new Error(`${missing.join(", ")} missing, and no apt-get`);
  process.stderr.write(`installing ${missing.join(" ")}\n`);
  withoutServices(() => {
    const environment = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
    const args = ["install", "-y", "-q", "--no-install-recommends", ...missing];
    spawnSync("apt-get", ["update", "-q"], { env: environment, stdio: "ignore" });
    const { status, stderr } = spawnSync("apt-get", args, { env: environment, encoding: "utf8" });
    if (status === 0) return;
    throw new Error(`apt-get install ended with ${status}: ${stderr.trim().split("\n").at(-1)}`);
  });
}

/** Runs `work` with a policy-rc.d in place, which keeps Debian packages from starting their daemons on this machine. */
function withoutServices(work: () => void): void {
  const file = "/usr/sbin/policy-rc.d";
  if (existsSync(file)) {
    work();
    return;
  }
  writeFileSync(file, "#!/bin/sh\nexit 101\n", { mode: 0o755 });
  try {
    work();
  } finally {
    rmSync(file);
  }
}
