/** Times taking an etcd lock, and its failover when the holder's host dies. etcd's data is on a real disk. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { until } from "../support/until.ts";
import { addressOf, type PeerHost, PeerRack, takenFile, takeoverMs } from "./fleet-peer-hosts.ts";

const client = fileURLToPath(new URL("./fleet-etcd-client.ts", import.meta.url));

/** All times are in milliseconds. */
export interface EtcdTimes {
  /** Time from a power cut until another host holds the lock, with a lease of 2 s. */
  readonly takeovers: readonly number[];
  /** Sorted durations of sequential writes, each persisted at a majority. */
  readonly writes: readonly number[];
  /** Sorted durations of acquiring a free lock with an existing lease. */
  readonly locks: readonly number[];
}

export async function* measureEtcd(directory: string, runs: number): AsyncGenerator<EtcdTimes> {
  await using rack = await PeerRack.start(directory);
  for (const host of rack.hosts) startEtcd(directory, host, "new");
  await waitUntilHealthy(rack);
  const [first] = rack.hosts as [PeerHost];
  const { writes, locks } = JSON.parse(
    await first.run(process.execPath, client, `http://${first.address}:2379`, "200"),
  );
  const takeovers: number[] = [];
  yield { takeovers, writes, locks };
  for (let round = 0; round < runs; round += 1) {
    takeovers.push(await timeFailover(directory, rack, round));
    yield { takeovers, writes, locks };
  }
}

async function timeFailover(directory: string, rack: PeerRack, round: number): Promise<number> {
  const holder = rack.hosts[round % rack.hosts.length] as PeerHost;
  const name = `guest-${round}`;
  const lock = (host: PeerHost) => {
    // Use a script, because etcdctl would parse the command's options as its own.
    host.write("/run/bench/hold.sh", `#!/bin/sh\ntouch ${takenFile}\nexec sleep 600\n`, 0o755);
    host.start("etcdctl", "--endpoints", `${host.address}:2379`, "lock", "--ttl", "2", name, "/run/bench/hold.sh");
  };
  for (const host of rack.hosts) host.remove(takenFile);
  lock(holder);
  await until(`${holder.name} holds the lock`, () => holder.has(takenFile), 20_000);
  for (const host of rack.others(holder)) lock(host);
  await until("the others wait for it", () => hasWaiters(holder, name, rack.hosts.length), 20_000, 50);
  const ms = await takeoverMs(rack, holder);
  startEtcd(directory, await rack.boot(holder.number), "existing");
  await waitUntilHealthy(rack);
  return ms;
}

/** Whether `count` hosts hold or wait for the lock. Each has its own key under the lock's name. */
async function hasWaiters(host: PeerHost, name: string, count: number): Promise<boolean> {
  const keys = await host.run("etcdctl", "--endpoints", `${host.address}:2379`, "get", "--prefix", "--keys-only", name);
  return keys.split("\n").filter((line) => line !== "").length === count;
}

async function waitUntilHealthy(rack: PeerRack): Promise<void> {
  const endpoints = rack.hosts.map(({ address }) => `${address}:2379`).join(",");
  const [first] = rack.hosts as [PeerHost];
  const isHealthy = () =>
    first.run("etcdctl", "--endpoints", endpoints, "endpoint", "health").then(
      () => true,
      () => false,
    );
  await until("every member of etcd is healthy", isHealthy, 60_000, 200);
}

function startEtcd(directory: string, host: PeerHost, state: "new" | "existing"): void {
  const data = join(directory, `etcd-${host.name}`);
  mkdirSync(data, { recursive: true, mode: 0o700 });
  const peers = [1, 2, 3].map((number) => `p${number}=http://${addressOf(number)}:2380`).join(",");
  const options = {
    name: host.name,
    "data-dir": data,
    "listen-peer-urls": `http://${host.address}:2380`,
    "initial-advertise-peer-urls": `http://${host.address}:2380`,
    "listen-client-urls": `http://${host.address}:2379`,
    "advertise-client-urls": `http://${host.address}:2379`,
    "initial-cluster": peers,
    "initial-cluster-state": state,
    "log-level": "error",
  };
  host.start("etcd", ...Object.entries(options).map(([name, value]) => `--${name}=${value}`));
}
