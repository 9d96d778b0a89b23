/** Requires a decision in `packages/claims/src/rules/lifetimes.ts` for whatever is stored under a host's or guest's name. */
import { globSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { guestLifetimes, hostLifetimes, type NamedState } from "@berth/claims";
import { expect, test } from "vitest";

const root = `${import.meta.dirname}/../..`;
const read = (path: string) => readFileSync(`${root}/${path}`, "utf8");

/** A store is `MODULE#FIELD` in memory, `record:KIND` in the protocol's store, or a file of the agent. */
const stores: Partial<Record<NamedState | "under no name", string>> = {
  adverts: `
    advertiser#policies advertiser#runNumbers former-hosts#withAdverts
    gossip#advertisedDirectly gossip#lastSeenMs gossip#linked
    gossip#overfull gossip#peers store#byGuest store#hosts store#origins unclaimed-domains#names`,
  reports: `
    clock-skew#samples context#drawbacks context#obstacles context#readinessFrom event-feed#received
    lease-channel-monitor#missed local-states#peers peer-engine#records peer-links#links peer-record#reachableFrom
    peer-status#hypervisorDownAtMs port-monitor#streaks readiness#peers replicated-value#received
    rollback-detector#peers rollout-controller#forAllSentMs rollout-controller#peers settings-service#reported
    store-loss#byHost store-prober#lostBy store-stamps#losses`,
  "stored orders": `stored-orders.json`,
  "unclaimed domains": `
    domain-reports#reports record:domain-reports unclaimed-domains#unmanaged unmanaged-copies#epochs`,
  connections: `
    clone-detector#known dialer#attempts fleet-links#directTrials fleet-links#trials gap-pulls#pulling
    health-monitor#cloned membership-manager#reportedMs name-lookup#unreachable port-monitor#running
    rebuild-service#parts record-exchange#compared record-exchange#queued remote-commands#tokenBuckets
    startup-barrier#cameUpMs startup-barrier#firstSeenMs startup-barrier#listed stream-guard#states`,
  "own state": `
    drained-by-shutdown final-stop fleet.json hypervisors maintenance-boot maintenance.json record:cordon
    record:draining record:identity record:voter-disk store`,
  "leases and fences": `
    context#confirmedOff disk-fencing#powerOns disk-fencing#poweredOff extended-leases#announced
    extended-leases#disputed fences#fenced former-incarnation.json lease-extender#granted lease-extender#grants
    long-grants#grants membership#sealedBy record:returned-lease record:voter-holds record:voter-host
    failover-poll#answers failover-poll#replies failover-poll#verdicts outage-grace#aliveMs outage-grace#awaited
    lease-lapses#lapses standby#downSinceMs state#awaited state#contested state#endedRuns state#extensions
    state#hosts state#lastRenewalAt state#leases state#replaced state#syncedOrders state#waiting`,
  revocations: `
    farewells.json fleet-key-copies.json member-list#byHost member-list#paths members.json
    removal-notifier#numbers tokens.json`,
  "promised name": `
    agent#promisedBefore deletions#deletions promises#everPromised record:deletions record:promised`,
  failures: `host-guests#startFailures`,
  "accepted data": `waivers#accepted`,
  stop: `record:stops stop-orders#changedAdverts stop-orders#changedOrders stop-orders#commanded stop-orders#newest stop-orders#orders`,
  placement: `record:last-runs`,
  "state record": `
    context#heldRecords context#homes context#localGuests definitions readiness#held rebuild-keeper#guests
    record-store#earlier record-store#failed record-store#records record-store#unwritten`,
  definition: `applied local-states#own promised-guests`,
  "claims and epochs": `
    collection#remains collection#replies context#all managed-pass#epochs merged-state#registers
    merged-state#unpaged owned-guests record:adopting record:owned record:released record:voter-page
    record:voter-register state#registers`,
  pins: `
    context#pinned pinned-writes#sampling pinned-writes#watches pinned-writes.json pins#confirmed record:ended-pins`,
  "disk ownership": `acquired-disks acquired-disks#byGuest disk-clients#byGuest moves taken-disks#byGuest`,
  history: `
    events.jsonl jobs load-sampler#guests migration-list#items notified.json promise-locks.json pushed-policy replaced`,
  "host holds": `record:holds`,
  "work in progress": `
    advertiser#toAdvertise agent-watch#pinging agent-watch#restarted agent-watch#waiting agent-watch#watched
    arrivals#last cpu-ledger#accounts guest-networks#withAgent recent-load#guests
    attempt#proposals attempt#toAccept attempt#toPrepare claimant#attemptByRegister claimant#conflicts
    claimant#failures confirmations#contested context#awaitedHosts context#moving dead-man#frozen dead-man#watched
    holdback#bystanders holdback#freezing holdback#guests
    dead-man-runner#guests dead-man-runner#processes dead-man.log departures#inProgress departures#manual
    backup-guests.json first-seen#times
    disk-exports#abandoned disk-exports#backups disk-exports#open exports
    direct-streams disk-access#reviews disk-access#warnings disk-keeper#releaseAfterMs fleet-details#entries
    fleet-pass#guests fleet.lock former-firmware#cleared freed-disks#guests freed-disks#pending
    guest-controller#awaitingDeadMan guest-networks#askingAgent guest-networks#awaitingAgent guest-networks#reading
    guest-networks#tracked history-keeper#migrating history-keeper#unrestored home-recorder#due
    home-recorder#removed home-recorder#unmarked home-recorder#watches host-guests#frozen job-tools watchdog-state
    watchdog-verdict
    job-voter#failed job-voter#pending job-voter#sources late-accepts#groups
    local-states#defined local-states#due move-requests#requests own-starts own-starts#guests readiness#active
    readiness#changedMs readiness#checking readiness#guests readiness#obstacles readiness#requested
    readiness#storeObstacles readiness#unchecked rebuild-check#overlaid record-exchange#promised recorder#due
    recorder#incomplete recorder#inputs recorder#merged recorder#origins recorder#problems recorder#watches
    recording-gate#active recording-gate#awaited recording-gate#failedStarts recording-gate#surrendered
    rejoiner#problems rejoiner#running replica-keeper#cleared replica-keeper#observing replica-keeper#promoting
    replica-keeper#watched run-details#queries standby-guests#listed data-forecast#overlaidUntilMs data-forecast#refused
    start-check#reverting state-recorder#aboutToCommit stop-commands#pending store-prober#guests vacancy#tookMs
    switch-watches switch-watches#unconfirmed work-queue#dirty`,
  "under no name": `
    dead-man-settings image-digests imports network.key restores record:config record:voter-active record:voter-next
    record:voter-quarantine-served record:voter-sealed`,
};

const keyedField =
  /^ {2}(?:readonly )?(?:#(\w+)(?:: | = new )(?:Readonly)?|(\w+)(?:: | = new ))(?:Map|Set)<(?:HostId|GuestId)\b.*[^,\n]$/gm;
const agentFile = /join\([\w.#]*(?:stateDir|runDir), "([^"]+)"/g;

function storesIn(path: string): string[] {
  const text = read(path);
  const kinds = path.endsWith("formats/records.ts") ? [...text.matchAll(/readonly kind: "([\w-]+)"/g)] : [];
  return [
    ...[...text.matchAll(keyedField)].map(([, hidden, open]) => `${basename(path, ".ts")}#${hidden ?? open}`),
    ...[...text.matchAll(agentFile)].map(([, name = ""]) => name),
    ...kinds.map(([, kind]) => `record:${kind}`),
  ];
}

test("each store is assigned to one row of the table of lifetimes", () => {
  const found = new Set(
    globSync("packages/{claims,records,dead-man,fleet,host-policy,agent,p2p}/src/**/*.ts", { cwd: root }).flatMap(
      storesIn,
    ),
  );
  const assigned = Object.values(stores).flatMap((names) => names.trim().split(/\s+/));
  const remedy = "decide what happens to a new store when its name is used again, and list it in this file";
  expect([...found].sort(), remedy).toEqual(assigned.sort());
});

test("the README of the package states the endings of each row", () => {
  const rows = [...read("packages/claims/README.md").matchAll(/^\| \*\*(.+?)\*\* \|.*\| (.+?) \|$/gm)];
  const documented = rows.map(([, name = "", ends = ""]) => [
    name.toLowerCase(),
    [...ends.toLowerCase().matchAll(/\*(.+?)\*/g)].map(([, ending]) => ending),
  ]);
  expect(Object.fromEntries(documented)).toEqual({ ...hostLifetimes, ...guestLifetimes });
});
