/** Domain procedures and their flags. Procedure numbers are from libvirt's `src/remote/remote_protocol.x`. */
import {
  array,
  bit,
  cpuMap,
  enumeration,
  flags,
  int32,
  intBoolean,
  mapped,
  nothing,
  nullable,
  struct,
  text,
  uint32,
  uint64,
  uuid,
  type Value,
} from "./codec.ts";
import {
  domainStateNumbers,
  domainStateReason,
  domainStates,
  type LifecycleEventName,
  lifecycleNames,
} from "./domain-state.ts";
import { domainStats, typedParameters } from "./domain-stats.ts";
import { deregistration } from "./events.ts";
import {
  type Domain,
  domainHandle as domain,
  listed,
  listFilter,
  listMaximum,
  nullableDomain,
  withoutFlags,
} from "./handle.ts";
import { procedure } from "./procedure.ts";

/** libvirt's `virConnectListAllDomainsFlags`. Flags within a group are combined with OR, and groups with AND. */
const filter = {
  active: bit(0),
  inactive: bit(1),
  persistent: bit(2),
  transient: bit(3),
  running: bit(4),
  paused: bit(5),
  shutoff: bit(6),
  other: bit(7),
  managedSave: bit(8),
  noManagedSave: bit(9),
  autostart: bit(10),
  noAutostart: bit(11),
  hasSnapshot: bit(12),
  noSnapshot: bit(13),
  hasCheckpoint: bit(14),
  noCheckpoint: bit(15),
};

/** libvirt's `virDomainStatsTypes`. */
const statsGroups = flags({
  state: bit(0),
  cpuTotal: bit(1),
  balloon: bit(2),
  vcpu: bit(3),
  interface: bit(4),
  block: bit(5),
  perf: bit(6),
  iothread: bit(7),
  memory: bit(8),
  dirtyRate: bit(9),
  vm: bit(10),
});

/** An empty list of domains selects all domains. */
const ofEveryDomain = mapped(
  struct({ domains: array(domain, listMaximum), groups: statsGroups }),
  (groups: Value<typeof statsGroups>) => ({ domains: [], groups }),
  ({ groups }) => groups,
);

/** `virConnectGetAllDomainStatsFlags`. `noWait` skips what would block; `enforce` fails on unsupported groups. */
const statsFlags = flags({
  active: filter.active,
  inactive: filter.inactive,
  persistent: filter.persistent,
  transient: filter.transient,
  running: filter.running,
  paused: filter.paused,
  shutoff: filter.shutoff,
  other: filter.other,
  noWait: bit(29),
  backing: bit(30),
  enforce: bit(31),
});

/** libvirt's `virDomainCreateFlags`. */
const startFlags = flags({
  paused: bit(0),
  autodestroy: bit(1),
  bypassCache: bit(2),
  forceBoot: bit(3),
  validate: bit(4),
  resetNvram: bit(5),
});

/** libvirt's `virDomainShutdownFlagValues`. Reboot uses the same values. */
const stopMethods = flags({ acpi: bit(0), guestAgent: bit(1), initctl: bit(2), signal: bit(3), paravirt: bit(4) });

const live = bit(0);
const config = bit(1);
/** `virDomainModificationImpact`. Without a flag, a change affects the current state, whether running or not. */
const impact = flags({ live, config });
/** libvirt's `virDomainVcpuFlags`. */
const vcpuFlags = flags({ live, config, maximum: bit(2), guest: bit(3), hotpluggable: bit(4) });

/** libvirt's `virDomainMetadataType`. */
const metadataKind = enumeration(["description", "title", "element"], "element");

const stateWithReason = mapped(struct({ state: int32, reason: int32 }), domainStateNumbers, ({ state, reason }) =>
  domainStateReason(state, reason),
);

const info = struct({
  state: enumeration(domainStates, "no-state"),
  memoryMaximumKib: uint64,
  memoryKib: uint64,
  vcpus: uint32,
  cpuTimeNs: uint64,
});

const job = struct({
  type: enumeration(["none", "bounded", "unbounded", "completed", "failed", "cancelled"], "unbounded"),
  params: typedParameters,
});

const blockJob = struct({
  found: intBoolean,
  type: enumeration(["unknown", "pull", "copy", "commit", "active-commit", "backup"], "unknown"),
  bandwidth: uint64,
  position: uint64,
  end: uint64,
});

const diskErrors = struct({
  errors: array(struct({ disk: text, error: enumeration(["none", "unspecified", "no-space"], "unspecified") }), 256),
  count: int32,
});

/** Time since the Unix epoch. */
const guestTime = struct({ seconds: uint64, nanoseconds: uint32 });

/** libvirt's `virDomainInterfaceAddressesSource`, followed by unused flags. */
const addressSource = withoutFlags(enumeration(["lease", "agent", "arp"], "lease"));

const interfaces = array(
  struct({
    name: text,
    mac: nullable(text),
    addresses: array(struct({ type: int32, address: text, prefix: uint32 }), 2048),
  }),
  2048,
);

export const domainProcedures = {
  list: procedure("CONNECT_LIST_ALL_DOMAINS", 273, [listFilter(filter)], listed(domain)),
  /** @throws LibvirtError `VIR_ERR_NO_DOMAIN` */
  lookupByName: procedure("DOMAIN_LOOKUP_BY_NAME", 23, [text], domain),
  /** @throws LibvirtError `VIR_ERR_NO_DOMAIN` */
  lookupByUuid: procedure("DOMAIN_LOOKUP_BY_UUID", 24, [uuid], domain),
  /** Looks up an active domain by its ID. @throws LibvirtError `VIR_ERR_NO_DOMAIN` */
  lookupById: procedure("DOMAIN_LOOKUP_BY_ID", 22, [int32], domain),
  state: procedure("DOMAIN_GET_STATE", 212, [withoutFlags(domain)], stateWithReason),
  info: procedure("DOMAIN_GET_INFO", 16, [domain], info),
  /** Lists the disks of an active domain that have I/O errors, up to the given number. */
  diskErrors: procedure("DOMAIN_GET_DISK_ERRORS", 263, [domain, withoutFlags(uint32)], diskErrors),
  /** Returns a domain's live XML or, with `inactive`, the XML for its next start. */
  xml: procedure(
    "DOMAIN_GET_XML_DESC",
    14,
    [domain, flags({ secure: bit(0), inactive: bit(1), updateCpu: bit(2), migratable: bit(3) })],
    text,
  ),
  /** Defines or redefines a domain. `validate` checks the XML against libvirt's schema. */
  define: procedure("DOMAIN_DEFINE_XML_FLAGS", 350, [text, flags({ validate: bit(0) })], domain),
  createXml: procedure("DOMAIN_CREATE_XML", 10, [text, startFlags], domain),
  /** Starts a defined domain. `forceBoot` drops a managed save image instead of restoring it. */
  create: procedure("DOMAIN_CREATE_WITH_FLAGS", 196, [domain, startFlags], domain),
  suspend: procedure("DOMAIN_SUSPEND", 34, [domain], nothing),
  resume: procedure("DOMAIN_RESUME", 28, [domain], nothing),
  /** Wakes a guest that suspended itself (`pm-suspended`). */
  wake: procedure("DOMAIN_PM_WAKEUP", 267, [withoutFlags(domain)], nothing),
  /** Asks the guest to shut down. Resolves when the request is delivered, not when the guest has stopped. */
  shutdown: procedure("DOMAIN_SHUTDOWN_FLAGS", 258, [domain, stopMethods], nothing),
  reboot: procedure("DOMAIN_REBOOT", 27, [domain, stopMethods], nothing),
  /** Resets the guest immediately, like a hardware reset button. */
  reset: procedure("DOMAIN_RESET", 245, [withoutFlags(domain)], nothing),
  /** Powers the guest off immediately. With `graceful`, fails instead of killing an unresponsive process. */
  destroy: procedure("DOMAIN_DESTROY_FLAGS", 234, [domain, flags({ graceful: bit(0), removeLogs: bit(1) })], nothing),
  undefine: procedure(
    "DOMAIN_UNDEFINE_FLAGS",
    231,
    [
      domain,
      flags({
        managedSave: bit(0),
        snapshotsMetadata: bit(1),
        nvram: bit(2),
        keepNvram: bit(3),
        checkpointsMetadata: bit(4),
        tpm: bit(5),
        keepTpm: bit(6),
      }),
    ],
    nothing,
  ),
  /** Saves the domain's memory to a file that libvirt manages, and stops the domain. The next start restores it. */
  managedSave: procedure(
    "DOMAIN_MANAGED_SAVE",
    182,
    [domain, flags({ bypassCache: bit(0), running: bit(1), paused: bit(2), resetNvram: bit(3) })],
    nothing,
  ),
  hasManagedSave: procedure("DOMAIN_HAS_MANAGED_SAVE_IMAGE", 183, [withoutFlags(domain)], intBoolean),
  removeManagedSave: procedure("DOMAIN_MANAGED_SAVE_REMOVE", 184, [withoutFlags(domain)], nothing),
  /** Sets the number of vCPUs. `maximum` requires `config`. */
  setVcpus: procedure("DOMAIN_SET_VCPUS_FLAGS", 199, [domain, uint32, vcpuFlags], nothing),
  vcpus: procedure("DOMAIN_GET_VCPUS_FLAGS", 200, [domain, vcpuFlags], int32),
  pinVcpu: procedure("DOMAIN_PIN_VCPU_FLAGS", 225, [domain, uint32, cpuMap, impact], nothing),
  /** Pins the emulator threads, which are all except vCPU and I/O threads, to a set of host CPUs. */
  pinEmulator: procedure("DOMAIN_PIN_EMULATOR", 279, [domain, cpuMap, impact], nothing),
  pinIoThread: procedure("DOMAIN_PIN_IOTHREAD", 352, [domain, uint32, cpuMap, impact], nothing),
  /** Adds an I/O thread with an unused ID. */
  addIoThread: procedure("DOMAIN_ADD_IOTHREAD", 355, [domain, uint32, impact], nothing),
  /** @throws LibvirtError if a disk uses the I/O thread */
  removeIoThread: procedure("DOMAIN_DEL_IOTHREAD", 356, [domain, uint32, impact], nothing),
  setMemoryKib: procedure(
    "DOMAIN_SET_MEMORY_FLAGS",
    204,
    [domain, uint64, flags({ live, config, maximum: bit(2) })],
    nothing,
  ),
  /** Takes the metadata type, the content (null removes it) and, for `element`, the prefix and namespace URI. */
  setMetadata: procedure(
    "DOMAIN_SET_METADATA",
    264,
    [domain, metadataKind, nullable(text), nullable(text), nullable(text), impact],
    nothing,
  ),
  /** The last string is the namespace URI, for `element`. @throws LibvirtError `VIR_ERR_NO_DOMAIN_METADATA` */
  metadata: procedure("DOMAIN_GET_METADATA", 265, [domain, metadataKind, nullable(text), impact], text),
  autostart: procedure("DOMAIN_GET_AUTOSTART", 15, [domain], intBoolean),
  setAutostart: procedure("DOMAIN_SET_AUTOSTART", 29, [domain, intBoolean], nothing),
  isActive: procedure("DOMAIN_IS_ACTIVE", 150, [domain], intBoolean),
  isPersistent: procedure("DOMAIN_IS_PERSISTENT", 151, [domain], intBoolean),
  rename: procedure("DOMAIN_RENAME", 358, [domain, withoutFlags(nullable(text))], int32),
  /** Attaches a device: immediately with `live`, and for the next start with `config`. */
  attachDevice: procedure("DOMAIN_ATTACH_DEVICE_FLAGS", 160, [domain, text, impact], nothing),
  /** Detaches a device. For a running guest, resolves when removal was requested, not when the device is gone. */
  detachDevice: procedure("DOMAIN_DETACH_DEVICE_FLAGS", 161, [domain, text, impact], nothing),
  /** Changes a device, such as a drive's medium, a NIC's network or link state, or a display's password. */
  updateDevice: procedure("DOMAIN_UPDATE_DEVICE_FLAGS", 174, [domain, text, impact], nothing),
  /** Resizes a disk, given by target or path. A running guest sees the new size immediately. */
  blockResize: procedure("DOMAIN_BLOCK_RESIZE", 251, [domain, text, uint64, flags({ bytes: bit(0) })], nothing),
  /** Sets CPU scheduler parameters, such as `cpu_shares` and `vcpu_quota`. Omitted parameters are unchanged. */
  setSchedulerParameters: procedure(
    "DOMAIN_SET_SCHEDULER_PARAMETERS_FLAGS",
    219,
    [domain, typedParameters, impact],
    nothing,
  ),
  /** Sets memory limits in KiB, named as in `<memtune>`. Omitted parameters are unchanged. */
  setMemoryParameters: procedure("DOMAIN_SET_MEMORY_PARAMETERS", 197, [domain, typedParameters, impact], nothing),
  /** Sets a disk's I/O limits, named as in `<iotune>`. Omitted parameters are unchanged. */
  setBlockIoTune: procedure("DOMAIN_SET_BLOCK_IO_TUNE", 252, [domain, text, typedParameters, impact], nothing),
  /** Counts the successful requests of one disk, or of all disks for an empty target. It does not touch the storage. */
  blockStats: procedure(
    "DOMAIN_BLOCK_STATS",
    64,
    [domain, text],
    struct({ reads: uint64, readBytes: uint64, writes: uint64, writtenBytes: uint64, errors: uint64 }),
  ),
  blockInfo: procedure(
    "DOMAIN_GET_BLOCK_INFO",
    194,
    [domain, withoutFlags(text)],
    struct({ allocationBytes: uint64, capacityBytes: uint64, physicalBytes: uint64 }),
  ),
  /** Takes the disk, the base and top images (null for the defaults), and a limit in MiB/s (0 for none). */
  blockCommit: procedure(
    "DOMAIN_BLOCK_COMMIT",
    290,
    [domain, text, nullable(text), nullable(text), uint64, flags({ shallow: bit(0), delete: bit(1), active: bit(2) })],
    nothing,
  ),
  /** Mirrors a disk to the `<disk>` that the second text describes, until the job is aborted. */
  blockCopy: procedure(
    "DOMAIN_BLOCK_COPY",
    345,
    [domain, text, text, typedParameters, flags({ shallow: bit(0), reuseExternal: bit(1), transientJob: bit(2) })],
    nothing,
  ),
  /** The block job of a disk. The other fields are valid only if `found` is set. */
  blockJob: procedure("DOMAIN_GET_BLOCK_JOB_INFO", 238, [domain, withoutFlags(text)], blockJob),
  /** Ends a disk's block job, and waits for that. `pivot` switches the disk to the job's destination. */
  abortBlockJob: procedure("DOMAIN_BLOCK_JOB_ABORT", 237, [domain, text, flags({ pivot: bit(1) })], nothing),
  /** Progress of a migration, save or dump, under libvirt's names. `completed` selects the last finished job. */
  jobStats: procedure("DOMAIN_GET_JOB_STATS", 298, [domain, flags({ completed: bit(0), keepCompleted: bit(1) })], job),
  /** @throws LibvirtError `VIR_ERR_OPERATION_INVALID` if no job is running */
  abortJob: procedure("DOMAIN_ABORT_JOB", 164, [domain], nothing),
  /** Takes the XML of the backup, and that of a checkpoint to create at the same moment. */
  beginBackup: procedure("DOMAIN_BACKUP_BEGIN", 421, [domain, text, withoutFlags(nullable(text))], nothing),
  /** Describes the running backup job. @throws LibvirtError `VIR_ERR_NO_DOMAIN_BACKUP` */
  backupXml: procedure("DOMAIN_BACKUP_GET_XML_DESC", 422, [withoutFlags(domain)], text),
  /** The source is libvirt's DHCP leases, the guest agent (not on a read-only connection) or the host's ARP table. */
  interfaceAddresses: procedure("DOMAIN_INTERFACE_ADDRESSES", 353, [domain, addressSource], interfaces),
  /** Reads the guest's clock through its guest agent. */
  time: procedure("DOMAIN_GET_TIME", 337, [withoutFlags(domain)], guestTime),
  /** Steps the guest's clock, through its guest agent. */
  setTime: procedure("DOMAIN_SET_TIME", 338, [domain, withoutFlags(guestTime)], nothing),
  /** Returns statistics for all domains that match the filter, in one call. Selecting no group returns every group. */
  allStats: procedure(
    "CONNECT_GET_ALL_DOMAIN_STATS",
    344,
    [ofEveryDomain, statsFlags],
    array(domainStats, listMaximum),
  ),
  stats: procedure(
    "CONNECT_GET_ALL_DOMAIN_STATS",
    344,
    [array(domain, listMaximum), statsGroups, statsFlags],
    array(domainStats, listMaximum),
  ),
} as const;

export const domainLifecycle = {
  register: procedure("CONNECT_DOMAIN_EVENT_CALLBACK_REGISTER_ANY", 316, [int32, nullableDomain], int32),
  deregister: deregistration("CONNECT_DOMAIN_EVENT_CALLBACK_DEREGISTER_ANY", 317),
  number: 318,
  message: struct({ callbackId: int32, domain, event: int32, detail: int32 }),
} as const;

export interface DomainLifecycleEvent {
  readonly domain: Domain;
  readonly event: LifecycleEventName;
  /** Reason for the event, such as `booted` or `destroyed`. */
  readonly detail: string;
}

export function domainLifecycleEvent(message: Value<typeof domainLifecycle.message>): DomainLifecycleEvent {
  return { domain: message.domain, ...lifecycleNames(message.event, message.detail) };
}
