/** Runs sequences, many to a fleet, and shrinks those that fail. */
import { Semaphore } from "@berth/runtime/process/semaphore";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { Pair } from "./pair.ts";
import { faultOf, hostFaults, type Sequence, sequenceText, shorterSequences } from "./sequences.ts";
import { Site, type SiteOptions } from "./site.ts";

export interface Result extends Pick<Pair, "name" | "failure" | "reported" | "refused"> {
  /** Ends with the step that failed, if one did. */
  readonly sequence: Sequence;
}

const guestsPerFleet = 30;
const concurrentGuests = 3;
/** One fleet uses the CPUs while the other waits for a lease to expire. */
const concurrentFleets = 2;
/** A change in the last moments before a power cut may be lost (docs/guarantees.md). */
const recordWindowMs = 1_500;

export async function runSequences(
  sequences: readonly Sequence[],
  options: SiteOptions = {},
  onResults: (results: readonly Result[]) => void = () => {},
): Promise<Result[]> {
  const needsBerth = (step: string) => [...hostFaults, "migrate"].includes(step) || /^(begin|berth)-/.test(step);
  const left = sequences
    .map((each) => (options.control ? { ...each, steps: each.steps.filter((step) => !needsBerth(step)) } : each))
    .sort((a, b) => (faultOf(b) ?? "").localeCompare(faultOf(a) ?? ""));
  const results: Result[] = [];
  const work = async () => {
    for (let [first] = left; first !== undefined; [first] = left) {
      const fault = faultOf(first);
      const batch = left
        .filter((each) => (faultOf(each) ?? fault) === fault && !each.image === !first?.image)
        .slice(0, guestsPerFleet);
      for (const each of batch) left.splice(left.indexOf(each), 1);
      const found = await runOnOneFleet(batch, fault, options);
      onResults(found);
      results.push(...found);
    }
  };
  const workers = Array.from({ length: concurrentFleets }, work);
  try {
    await Promise.all(workers);
  } finally {
    // After an error, the other fleet would otherwise go on beside the next test and starve it.
    left.length = 0;
    await Promise.allSettled(workers);
  }
  return results;
}

async function runOnOneFleet(sequences: readonly Sequence[], fault = "", options: SiteOptions): Promise<Result[]> {
  // On a busy host, an agent restarts too slowly for the lease of a shorter profile (docs/guarantees.md).
  await using site = await Site.start(options, fault === "agent-crash" ? "wan" : "lan");
  const pairs = sequences.map((sequence, index) => new Pair(site, sequence, index + 1));
  const namesWith = (policy: string) => pairs.flatMap(({ sequence, name }) => (sequence.policy === policy ? name : []));
  if (sequences.some(({ image }) => image === "luks")) await site.defineSecret();
  await forEach(pairs, (pair) => pair.install());
  if (!site.isControl) await site.manage(namesWith("full"), namesWith("placement"));
  for (let active = pairs; active.length > 0; ) {
    await forEach(active, async (pair) => {
      await pair.advance();
      if (pair.nextStep === undefined && ["drain", "power-cut"].includes(fault)) await pair.retire();
    });
    const waiting = pairs.filter(({ nextStep }) => nextStep !== undefined);
    active = waiting.filter(({ host }) => host === waiting[0]?.host);
    if (active[0] !== undefined) await strike(site, active[0].host, fault, active);
  }
  for (const pair of pairs) pair.failure &&= `${pair.failure}\n${site.fleet.keepLogs()}`;
  return pairs.map(({ name, sequence, begun, failure, reported, refused }) => {
    return { name, sequence: { ...sequence, steps: sequence.steps.slice(0, begun) }, failure, reported, refused };
  });
}

async function strike(site: Site, host: FleetHost, fault: string, pairs: readonly Pair[]): Promise<void> {
  const { fleet } = site;
  await fleet.pass(recordWindowMs);
  await forEach(pairs, (pair) => pair.beforeFault());
  if (fault === "power-cut") await host.powerCut();
  else {
    await disturb(site, host, fault).catch((error: Error) => {
      for (const pair of pairs) pair.failure ??= error.message;
    });
    await forEach(pairs, (pair) => pair.endJob());
  }
  await forEach(pairs, async (pair) => pair.failure ?? pair.afterFault(fault, pairs.length));
  if (fault === "power-cut") await host.boot();
  if (fault === "drain") await site.berth(host, "undrain");
  await fleet.calm([]);
}

async function disturb(site: Site, host: FleetHost, fault: string): Promise<void> {
  if (fault === "drain") return void (await site.berth(host, "drain --yes"));
  if (fault === "agent-crash") {
    host.daemon("agent").signal("SIGKILL");
    await host.daemon("agent").ended;
    await host.start("agent");
  } else {
    await Promise.all([host.libvirtd, site.twin].map((each) => each.stopDaemon().then(() => each.startDaemon())));
  }
  await site.fleet.calm([]);
}

function forEach(pairs: readonly Pair[], work: (pair: Pair) => Promise<unknown>): Promise<unknown> {
  const limiter = new Semaphore(concurrentGuests);
  return Promise.all(pairs.map((pair) => limiter.run(() => work(pair))));
}

/** Returns the shortest part of a failed sequence that fails too. */
export async function shrink(failed: Result, options: SiteOptions = {}): Promise<Result> {
  const candidates = shorterSequences(failed.sequence);
  while (candidates.length > 0) {
    const results = await runSequences(candidates.splice(0, guestsPerFleet), options);
    const [shortest] = results
      .filter(({ failure }) => failure)
      .sort((a, b) => a.sequence.steps.length - b.sequence.steps.length);
    if (shortest !== undefined) return shortest;
  }
  return failed;
}

export function failuresOf(results: readonly Result[]): string[] {
  return results.flatMap(({ name, sequence, failure }) =>
    failure ? `"${sequenceText(sequence)}" (${name}): ${failure}` : [],
  );
}
