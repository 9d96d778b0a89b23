/** A service calls only services that were built before it, and reports upwards through the events in `subscriptions.ts`. */

import { EventEmitter } from "node:events";
import { join } from "node:path";
import type { Host } from "@berth/claims";
import type { DeadManLink } from "@berth/dead-man/dead-man-link";
import type { StandbyLink } from "@berth/dead-man/standby/standby-link";
import type { HypervisorOpener } from "@berth/drivers/driver-table";
import type { RecordStore } from "@berth/fleet/store/record-store";
import type { HostKey } from "@berth/p2p/identity/host-key";
import { ReadinessCheck } from "@berth/records/readiness/readiness-check";
import type { AgentLog } from "@berth/runtime/process/agent-log";
import { ImageDigests } from "@berth/storage";
import { BackupScheduler } from "../commands/backups/backup-scheduler.ts";
import { BackupStore } from "../commands/backups/backup-store.ts";
import { DiskExports } from "../commands/backups/disk-exports.ts";
import { HostBackups } from "../commands/backups/host-backups.ts";
import { GuestTasks } from "../commands/guest-tasks.ts";
import { FleetPass } from "../converge/fleet-pass.ts";
import { ManagedPass } from "../converge/managed-pass.ts";
import { PolicyService } from "../converge/policy-service.ts";
import { Reconciler } from "../converge/reconciler.ts";
import { StartPreparer } from "../converge/start-preparer.ts";
import { PolicyState } from "../core/current-policy.ts";
import type { EventLog } from "../core/events/event-log.ts";
import type { HostContext, HostEvents } from "../core/host-context.ts";
import { LeaseWorker } from "../core/lease/lease-worker.ts";
import { DomainState } from "../core/observed-domains.ts";
import { Ownership } from "../core/ownership.ts";
import { createPeerRpc } from "../core/peer-rpc.ts";
import { ProtocolLoop } from "../core/protocol-loop.ts";
import { taskOf } from "../core/tasks.ts";
import { Consoles } from "../guests/console/consoles.ts";
import { HostGuests } from "../guests/host-guests.ts";
import { HostHypervisors } from "../guests/host-hypervisors.ts";
import { repairKnownTypes } from "../guests/known-types.ts";
import { OwnStarts } from "../guests/own-starts.ts";
import { createJobServices } from "../jobs/engine/job-services.ts";
import { FleetLoad } from "../load/fleet-load.ts";
import { LoadSampler } from "../load/load-sampler.ts";
import { MembershipManager } from "../membership/membership-manager.ts";
import { MigrationService } from "../migration/migration-service.ts";
import { Notifier } from "../notify/notifier.ts";
import { FleetDetails } from "../operations/fleet-details.ts";
import { FleetPowerOff } from "../operations/fleet-power-off.ts";
import { MaintenanceCheck } from "../operations/maintenance-check.ts";
import { Operations, type SnapshotSource } from "../operations/operations.ts";
import { PolicySigning } from "../operations/policy-signing.ts";
import { PoolService } from "../pools/pool-service.ts";
import { SpaceMonitor } from "../pools/space-monitor.ts";
import { VolumeAdoption } from "../pools/volume-adoption.ts";
import { VolumeReconciler } from "../pools/volume-reconciler.ts";
import { HostRequirements } from "../readiness/host-requirements.ts";
import { ReadinessService } from "../readiness/readiness-service.ts";
import { RolloutController } from "../rollout/rollout-controller.ts";
import { SettingsService } from "../settings/settings-service.ts";
import { AgentWatch } from "../status/health/agent-watch.ts";
import { DeadManMonitor } from "../status/health/dead-man-monitor.ts";
import { DiskSpaceMonitor } from "../status/health/disk-space-monitor.ts";
import { DrawbackMonitor } from "../status/health/drawback-monitor.ts";
import { GuestHealth } from "../status/health/guest-health.ts";
import { GuestNetworks } from "../status/health/guest-networks.ts";
import { HealthMonitor } from "../status/health/health-monitor.ts";
import { LagMonitor } from "../status/health/lag-monitor.ts";
import { LeaseChannelMonitor } from "../status/health/lease-channel-monitor.ts";
import { PortMonitor } from "../status/health/port-monitor.ts";
import { OwnStatus } from "../status/peer-status/own-status.ts";
import { PeerStatus } from "../status/peer-status/peer-status.ts";
import { RollbackDetector } from "../status/peer-status/rollback-detector.ts";
import { DiskAccess } from "../storage/disk-access.ts";
import { DiskFencing } from "../storage/fencing/disk-fencing.ts";
import { PinnedWrites } from "../storage/fencing/pinned-writes.ts";
import { FormerGuests } from "../storage/records/former-guests.ts";
import { FormerNames } from "../storage/records/former-names.ts";
import { GuestMetadata } from "../storage/records/guest-metadata.ts";
import { LocalStateService } from "../storage/records/local-state-service.ts";
import { RebuildService } from "../storage/records/rebuild-service.ts";
import { RecordExchange } from "../storage/records/record-exchange.ts";
import { hostStartCheck } from "../storage/records/start-check.ts";
import { StateRecordStore } from "../storage/records/state-record-store.ts";
import { StateRecorder } from "../storage/records/state-recorder.ts";
import { SwitchWatches } from "../storage/records/switch-watches.ts";
import { ReplicaController } from "../storage/replica-controller.ts";
import { ReplicaReader } from "../storage/replica-reader.ts";
import { ReplicaRejoin } from "../storage/replica-rejoin.ts";
import { ReplicationMonitor } from "../storage/replication-monitor.ts";
import { ScsiFence } from "../storage/scsi-fence.ts";
import { storageHostOf } from "../storage/storage-host.ts";
import { StoreProber } from "../storage/store-prober.ts";
import { agentCalls } from "./agent-calls.ts";
import { ServiceGroup } from "./service-group.ts";
import { StandbyBriefing } from "./standby-briefing.ts";

export interface Resources extends Pick<HostContext, "config" | "agent" | "home" | "clock" | "network"> {
  readonly key: HostKey;
  readonly networkKey: Uint8Array | undefined;
  readonly machine: Host;
  readonly store: RecordStore;
  readonly link: DeadManLink;
  readonly standby: StandbyLink;
  readonly eventLog: EventLog;
  readonly log: AgentLog;
  readonly bootId: string;
  readonly retentionMs: number;
  /** The configuration file, unless it is the standard one. */
  readonly configFile?: string | undefined;
  readonly openHypervisor?: HypervisorOpener;
}

export type Services = ReturnType<typeof createServices>;

function buildServices(resources: Resources, source: SnapshotSource) {
  const base = withStatus(withGuests(withFleet(withState(resources))));
  const maintenance = new MaintenanceCheck(base, source);
  const load = new FleetLoad(base);
  const commands = {
    ...base,
    load,
    loadSampler: new LoadSampler(base),
    consoles: new Consoles(base),
    maintenance,
    operations: new Operations({ ...base, maintenance, load }, source),
    notifier: new Notifier(base, source),
    policySigning: new PolicySigning(base, source),
    guestTasks: new GuestTasks(base),
    details: new FleetDetails(base),
  };
  const services = { ...commands, jobs: createJobServices(commands, source) };
  const volumes = new VolumeReconciler(services);
  services.replication.volumes = volumes;
  const [backupScheduler, hostBackups] = [new BackupScheduler(services), new HostBackups(services)];
  return { ...services, volumes, backupScheduler, hostBackups, formerNames: new FormerNames(services) };
}

/** @param source the snapshot of all services, against which operator commands are validated */
export function createServices(resources: Resources, source: SnapshotSource) {
  const services = buildServices(resources, source);
  const { volumes, backupScheduler, hostBackups, formerNames } = services;
  const { policyService, guests, reconciler, recordExchange, recorder, rollout, moves, operations, maintenance } =
    services;
  const { lag, health, diskSpace, rollbacks, peerStatus } = services;
  // Policy starts before the guests: it may name hypervisors that the first poll must include.
  const working = [policyService, guests, reconciler, recordExchange, recorder, rollout, moves];
  const group = new ServiceGroup([
    // A new peer must learn of a rebuild before it gets the policy.
    services.rebuild,
    services.settings,
    services.pools,
    volumes,
    new VolumeAdoption(services),
    ...working,
    services.spaceMonitor,
    services.spaceMonitor.replicated,
    services.consoles,
    services.exports,
    services.rpc,
    ...services.jobs.services,
    backupScheduler,
    backupScheduler.replicated,
    hostBackups,
    formerNames,
    services.readinessService,
    services.localStates,
    services.switchWatches,
    services.imageDigests,
    services.stores,
    services.fencing,
    services.scsiFence,
    services.pinnedWrites,
    services.leaseChannel,
    services.ports,
    services.replicas,
    services.replication,
    services.guestNetworks,
    services.guestNetworks.replicated,
    services.drawbacks,
    operations.storedOrders,
    services.agentWatch,
    new ReplicaRejoin(services),
    new StandbyBriefing(services),
    services.formerGuests,
    new FleetPowerOff(services),
    maintenance,
    services.notifier,
    services.loadSampler,
    lag,
    health,
    diskSpace,
    rollbacks,
    ...peerStatus.services,
  ]);
  // Membership starts before the other services and stops after them, without a time limit for its writes.
  return { ...services, group, membershipGroup: new ServiceGroup([services.membership]) };
}

function withState(resources: Resources) {
  const base = {
    ...resources,
    events: new EventEmitter<HostEvents>(),
    rpc: createPeerRpc(resources.network, agentCalls),
    policy: new PolicyState(),
    domains: new DomainState(),
    ownership: new Ownership(resources.machine, resources.clock),
  };
  const { home, key, agent } = resources;
  const leaseWorker = new LeaseWorker(
    { fleet: home.fleet, self: home.self, signer: key.signer },
    agent.runDir,
    agent.standby,
  );
  return { ...base, leaseWorker, protocol: new ProtocolLoop({ ...base, extender: leaseWorker }) };
}

function withFleet(base: ReturnType<typeof withState>) {
  const { home, key, store, network, log, agent, networkKey, protocol, ownership, events } = base;
  const membership = new MembershipManager({
    home,
    key,
    disk: store.diskId,
    network,
    log,
    peerAddresses: agent.peerAddresses,
    ...(networkKey !== undefined && { networkKey: `${Buffer.from(networkKey).toString()}\n` }),
    config: () => protocol.config,
    isHeld: () => ownership.standing().holds?.orders[0] !== undefined,
    standbys: () => ownership.standing().standbysWithGuests ?? [],
    operate: (command) => events.emit("internal-command", command),
    onPeersReplaced: () => events.emit("members-changed"),
  });
  const settings = new SettingsService({ ...base, membership });
  return { ...base, membership, settings, agent: settings.agent, config: settings.config };
}

function withGuests(base: ReturnType<typeof withFleet>) {
  const { config, agent, eventLog } = base;
  const repair = repairKnownTypes(config.stateDir);
  if (repair !== undefined) eventLog.write({ level: "warning", code: "STATE_FILE_CORRUPT", text: repair });
  const ownStarts = new OwnStarts(agent);
  const records = new StateRecordStore(config);
  const hypervisors = new HostHypervisors(base);
  const recordExchange = new RecordExchange({ ...base, records });
  const storageHost = storageHostOf(config, base.home.self);
  const fencing = new DiskFencing({ ...base, recordedXml: (guest) => records.get(guest)?.xml });
  const scsiFence = new ScsiFence({ ...base, records, storageHost });
  const diskAccess = new DiskAccess({ ...base, records, storageHost, fencing, scsiFence });
  const imageDigests = new ImageDigests(join(config.stateDir, "image-digests"));
  const metadata = new GuestMetadata({ ...base, hypervisors });
  const pools = new PoolService({ ...base, hypervisors, records, storageHost });
  const rebuild = new RebuildService({ ...base, hypervisors, records, recordExchange, pools });
  const storage = { storageHost, fencing, scsiFence, diskAccess, imageDigests, metadata, pools, rebuild };
  const switchWatches = new SwitchWatches({ ...base, records });
  const stateful = { ...base, ownStarts, hypervisors, records, recordExchange, switchWatches, ...storage };
  const localStates = new LocalStateService(stateful);
  const startCheck = hostStartCheck({ ...stateful, localStates: localStates.machine });
  const backups = { backups: new BackupStore({ ...stateful, startCheck }), exports: new DiskExports(stateful) };
  const recording = { ...stateful, ...backups, recorder: new StateRecorder(stateful), localStates, startCheck };
  const replicaReader = ReplicaReader.of(storageHost, base.policy);
  const deps = { ...recording, replicaReader, replicas: new ReplicaController({ ...recording, replicaReader }) };
  const managed = new ManagedPass(deps);
  const passes = new FleetPass({ ...deps, managed });
  const policyService = new PolicyService({ ...deps, managed });
  const requirements = new HostRequirements({ ...deps, policyService });
  const check = new ReadinessCheck({
    startCheck: deps.startCheck,
    guest: (guest) => base.ownership.guest(guest),
    replicas: { obstacles: (guests) => taskOf(() => deps.replicas.obstacles(guests)) },
    requirements,
    activeGuests: () => base.domains.activeGuests(),
  });
  const readinessService = new ReadinessService({ ...deps, requirements }, check);
  const { readiness } = readinessService;
  const stores = new StoreProber(deps, (promise) => requirements.applies(promise));
  const moves = new MigrationService({ ...deps, readiness });
  const preparer = new StartPreparer({ ...deps, passes });
  const guests = new HostGuests({ ...deps, moves, preparer });
  const reconciler = new Reconciler({ ...deps, policyService, passes });
  const rollout = new RolloutController({ ...deps, policyService });
  return {
    ...deps,
    managed,
    moves,
    preparer,
    guests,
    policyService,
    reconciler,
    rollout,
    readiness,
    readinessService,
    stores,
  };
}

function withStatus(base: ReturnType<typeof withGuests>) {
  const [pinnedWrites, guestNetworks] = [new PinnedWrites(base), new GuestNetworks(base)];
  const monitors = {
    deadMan: new DeadManMonitor(base.link),
    lag: new LagMonitor(base),
    leaseChannel: new LeaseChannelMonitor(base),
    diskSpace: new DiskSpaceMonitor(base.home.stateDir, base.eventLog),
    guestHealth: new GuestHealth({ ...base, pinnedWrites }, base.guests),
    guestNetworks,
    pinnedWrites,
    agentWatch: new AgentWatch({ ...base, guestNetworks }),
    replication: new ReplicationMonitor(base),
    formerGuests: new FormerGuests(base),
    rollbacks: new RollbackDetector(base),
    spaceMonitor: new SpaceMonitor(base),
  };
  const ports = new PortMonitor({ ...base, ...monitors });
  const drawbacks = new DrawbackMonitor({ ...base, ...monitors });
  const deps = { ...base, ...monitors, ports, drawbacks, health: new HealthMonitor({ ...base, ...monitors }) };
  return { ...deps, peerStatus: new PeerStatus(deps, new OwnStatus(deps), base.membership, base.protocol) };
}
