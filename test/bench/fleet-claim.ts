/**
 * Measures the latency of a claim: two round trips to the voters across network namespaces, each persisted at a
 * majority before the response. It is part of `npm run bench`. For a breakdown by phase, run `node
 * test/bench/fleet-claim.ts [--count N]`.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { profiles } from "@berth/claims";
import { makeFleet } from "@berth/fleet/membership/make-fleet";
import { until } from "../support/until.ts";
import { PeerRack } from "./fleet-peer-hosts.ts";

const program = fileURLToPath(new URL("./fleet-claim-host.ts", import.meta.url));

export interface ClaimTimes {
  /** From sending PREPARE until a majority has persisted and returned its promises. */
  readonly promiseMs: number;
  /** From sending ACCEPT until this host learns that a majority has persisted the claim. */
  readonly acceptMs: number;
}

/** The measurements of the claiming host, which it writes as JSON. */
export interface ClaimRun {
  readonly claims: readonly ClaimTimes[];
  /** Duration in milliseconds of each synced write to this host's store. */
  readonly writes: readonly number[];
  /** CPU time of this host's process for all claims. */
  readonly cpuMs: number;
}

export async function measureClaims(directory: string, count: number): Promise<ClaimRun> {
  await using rack = await PeerRack.start(directory);
  const hosts = rack.hosts.map(({ name, address }) => {
    // The state directory is on a real disk, so that the voter's synced writes have a realistic cost.
    const stateDir = join(directory, `claim-${name}`);
    mkdirSync(stateDir, { mode: 0o700 });
    return { host: name, stateDir, listen: [`/ip4/${address}/tcp/7946`] };
  });
  await makeFleet(hosts, { fleet: "claims", profile: profiles.lan });
  const [first, ...others] = hosts;
  if (first === undefined) throw new Error("the rack has no host");
  for (const [index, { stateDir }] of others.entries()) {
    // The other hosts get no guests, so they only vote.
    rack.hosts[index + 1]?.start(process.execPath, program, stateDir, "0");
  }
  rack.hosts[0]?.start(process.execPath, program, first.stateDir, String(count));
  const timesFile = join(first.stateDir, "times.json");
  await until(`${count} guests are claimed`, () => read(timesFile) !== undefined, 180_000, 100);
  return JSON.parse(read(timesFile) ?? "") as ClaimRun;
}

export function claimMs({ claims }: ClaimRun): readonly number[] {
  return claims.map(({ promiseMs, acceptMs }) => promiseMs + acceptMs).sort((a, b) => a - b);
}

function read(file: string): string | undefined {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return undefined;
  }
}

function lineOf(what: string, values: readonly number[]): string {
  const sorted = [...values].sort((a, b) => a - b);
  const at = (share: number) => (sorted[Math.floor(sorted.length * share)] ?? Number.NaN).toFixed(2);
  const slowest = (sorted.at(-1) ?? Number.NaN).toFixed(2);
  return `${what.padEnd(34)} p50 ${at(0.5)} ms, p95 ${at(0.95)} ms, min ${at(0)} ms, max ${slowest} ms\n`;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const { values } = parseArgs({ options: { count: { type: "string", default: "200" } } });
  const directory = mkdtempSync(join(tmpdir(), "berth-bench-claims-"));
  try {
    const run = await measureClaims(directory, Number(values.count));
    process.stdout.write(lineOf("a claim", claimMs(run)));
    process.stdout.write(
      lineOf(
        "  to the promises of a majority",
        run.claims.map((claim) => claim.promiseMs),
      ),
    );
    process.stdout.write(
      lineOf(
        "  to its acceptance by a majority",
        run.claims.map((claim) => claim.acceptMs),
      ),
    );
    process.stdout.write(lineOf("one synced write of this host", run.writes));
    process.stdout.write(`CPU time of this host: ${(run.cpuMs / run.claims.length).toFixed(2)} ms per claim\n`);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
