/** Connects each service to the events of those below it. Listeners run in the order in which they appear here. */
import { recordsAcquiredDisk } from "@berth/host-policy/start-resources";
import { RecordEvents } from "@berth/records/record-events";
import type { Services } from "./services.ts";

export function subscribe(services: Services): void {
  const { events, volumes, hostBackups, formerNames } = services;
  for (const event of ["policy-changed", "record-changed"] as const) events.on(event, () => volumes.onGuestsChanged());
  for (const event of ["policy-changed", "record-changed", "settings-changed"] as const)
    events.on(event, () => hostBackups.onChanged());
  subscribeGuests(services);
  subscribeRecords(services);
  subscribeEndings(services);
  events.on("record-changed", (guest) => formerNames.check(guest));
  events.on("settings-changed", () => {
    services.notifier.onSettingsChanged();
    services.policyService.submitSoon();
    services.spaceMonitor.refresh();
  });
  subscribeGuestMonitors(services);
  // The standby takes over before a failed agent has exited, and then reports that no step of a job runs here.
  events.on("fatal", () => services.jobs.engine.stop());
}

function subscribeGuests(services: Services): void {
  const { events, eventLog, network, policy, policyService, reconciler, recorder, guests, moves, readiness } = services;
  const isAdopted = (guest: string) =>
    services.domains.byName.get(guest)?.state === "running" && services.records.get(guest)?.policy === undefined;
  services.leaseWorker.on("report", () => services.protocol.handle({ kind: "wake" }));
  events.on("action", (action) => guests.execute(action));
  events.on("protocol-note", (note) => {
    eventLog.write(note);
    moves.onProtocolEvent(note);
    if (note.code === "CLAIMED") services.health.awaitArming();
    // Only a convergence run notes the policy of an adopted guest, without which no later change can be told from drift.
    if (note.code === "CLAIMED" && isAdopted(note.guest ?? "")) reconciler.request();
    // A deleted guest can be undefined only after its release.
    if (note.code === "RELEASED" && policy.promises.get(note.guest ?? "")?.state === "delete") reconciler.request();
  });
  events.on("persisted", (records) => {
    for (const record of records) if (record.kind === "config") network.setFenceMs(record.value.profile.fenceMs);
  });
  events.on("domain-event", (event) => {
    guests.onDomainEvent(event);
    // A host that has just become a cloud guest's manager converges it immediately.
    if (event.change === "resumed" && policy.isManaged(event.domain)) reconciler.request();
  });
  events.on("frozen-guests-changed", (frozen) => guests.onFrozenGuests(frozen));
  events.on("frozen-guests-changed", (frozen) => services.fencing.onFrozenGuests(frozen));
  events.on("domains-polled", () => recorder.onPolled());
  events.on("dead-man-polled", (surrendered) => recorder.machine.beforeSurrender(surrendered));
  events.on("dead-man-polled", (surrendered) => services.pinnedWrites.onSurrendered(surrendered));
  events.on("record-changed", (guest) => {
    const { mode, acquiresDisks = false, disks = [] } = policy.guests.get(guest) ?? {};
    const hasNewDisk = mode === "quorum" && !acquiresDisks && recordsAcquiredDisk(services.records.get(guest));
    // The next claim must not ask for a disk that has gone to another guest.
    const hasLostDisk = disks.length > (services.records.get(guest)?.disks.length ?? disks.length);
    // The record may change which guest a promise means.
    const { formerNames, displaced, isReturning } = services.records.get(guest)?.extension ?? {};
    const isShared = (formerNames ?? displaced) !== undefined || services.startCheck.isSuccessor(guest);
    if (policy.needsDefinition(guest) || hasNewDisk || hasLostDisk || isShared || policyService.claimsPools)
      policyService.submitSoon();
    // A failure is repeated, and reported, by the guest's next start or command.
    if (isReturning) services.preparer.redefine(guest).catch(() => {});
  });
  events.on("hypervisors-changed", () => policyService.submit());
  events.on("definitions-changed", () => policyService.submitSoon());
  // A restarted libvirtd may have lost state, such as which networks were active.
  events.on("hypervisors-reachable", () => reconciler.request());
  events.on("promised-guests-changed", () => guests.updateCapacity());
  events.on("policy-changed", () => reconciler.onPolicyChanged());
  events.on("attempt-failed", (guest, host, why) => services.drawbacks.onFailure(guest, host, why));
  events.on("store-obstacles", (obstacles) => readiness.onStoreObstacles(obstacles));
  for (const event of [
    "promised-guests-changed",
    "policy-changed",
    "record-changed",
    "domain-event",
    "hypervisors-changed",
  ] as const)
    events.on(event, () => services.stores.request());
  events.on("internal-command", (command) => services.operations.execute(command));
  eventLog.listen((event) => {
    services.peerStatus.eventFeed.add(event);
    services.guestHealth.onActivity();
  });
  network.onNotice((_from, { kind }) => {
    if (kind === "journal") services.guestHealth.onActivity();
  });
}

function subscribeRecords(services: Services): void {
  const { events, network, recorder, recordExchange, replicas, readiness } = services;
  const { renames } = recordExchange.machine;
  const machines = new RecordEvents({ recorder, exchange: recordExchange.machine, renames, replicas, readiness });
  events.on("persisted", (records) => machines.onPersisted(records));
  events.on("protocol-note", (note) => {
    if (note.code === "QUORUM_RESET") services.rebuild.onQuorumReset();
    machines.onProtocolNote(note);
  });
  events.on("rebuild-changed", () => {
    services.policyService.submit();
    readiness.request();
  });
  events.on("domain-event", ({ domain }) => machines.onLifecycleEvent(domain));
  events.on("domain-changed", (guest, isMerged) => {
    if (isMerged) recorder.machine.onMerged(guest);
    machines.onDefinitionChanged(guest);
  });
  events.on("record-changed", (guest) => machines.onRecordChanged(guest));
  for (const event of ["record-changed", "job-changed"] as const)
    events.on(event, (guest) => services.switchWatches.update(guest));
  events.on("promised-guests-changed", () => machines.onPromisedGuestsChanged());
  events.on("policy-changed", (changed) => machines.onPolicyChanged(changed));
  events.on("hypervisors-changed", () => machines.onHypervisorsChanged());
  network.onPeerDown(({ host }) => machines.onPeerDown(host));
  const localStates = services.localStates.machine;
  events.on("local-states-changed", (guests) => readiness.request(guests));
  events.on("domain-event", ({ domain }) => localStates.request([domain]));
  events.on("domain-changed", (guest) => localStates.request([guest]));
  events.on("domains-polled", () => localStates.onPolled(services.domains.byName));
  events.on("policy-changed", () => localStates.request(services.domains.byName.keys()));
}

function subscribeEndings(services: Services): void {
  const { events, formerGuests, startCheck, drawbacks, guests } = services;
  events.on("promised-guests-changed", () => {
    // The protocol gets the new promises after this event. Report the names that they take, and those that they free.
    formerGuests.report();
    queueMicrotask(() => formerGuests.report());
  });
  events.on("policy-changed", (changed) => {
    for (const guest of changed ?? services.domains.byName.keys())
      if (services.domains.byName.get(guest)?.state === "running") startCheck.checkRunning(guest);
  });
  events.on("record-changed", (guest) => formerGuests.report([guest]));
  events.on("protocol-note", ({ code, guest }) => {
    if (code !== "GUEST_DELETED" || guest === undefined) return;
    for (const each of [startCheck, drawbacks, guests]) each.onDeleted(guest);
  });
}

function subscribeGuestMonitors({ events, protocol, guestNetworks, agentWatch }: Services): void {
  events.on("domains-polled", () => {
    guestNetworks.onPolled();
    agentWatch.onPolled();
  });
  events.on("domain-event", ({ domain, change }) => {
    if (change !== "defined") agentWatch.onInterrupted(domain);
    if (change === "resumed") guestNetworks.onRestarted(domain);
  });
  events.on("frozen-guests-changed", (frozen) => {
    for (const guest of frozen) agentWatch.onInterrupted(guest);
  });
  events.on("guest-signal", (guest, signal) => {
    agentWatch.onRebooted(guest);
    if (signal === "rebooted") guestNetworks.onRestarted(guest);
    else protocol.handle({ kind: "guest-fault", guest, fault: signal });
  });
}
