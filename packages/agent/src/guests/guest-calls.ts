/** Calls to the host that has a guest: for its details, and for one-time tasks that no policy describes. */
import { guestId as guest } from "@berth/p2p/schemas/common-schema";
import { folderName } from "@berth/records/backups/catalog";
import { z } from "zod";
import { declareCalls, hostCallDefaults, type RequestOf, type ResponseOf } from "../core/call-table.ts";

const text = z.string();
const amount = z.number().nonnegative();
const path = text.startsWith("/");
/** Becomes part of a file name. */
const newName = text.regex(/^\w[\w.-]{0,62}$/);
/** The epoch of the guest's last run when a deletion was planned. A later run cancels the deletion. */
const epoch = z.int().nonnegative().optional();

/** `id` is that of the job, after which a new volume is named. Without `pool`, a disk goes beside its sibling. */
const inPool = { pool: text.optional(), id: z.guid().optional() };

const hardware = z.object({
  vcpus: amount,
  vcpus_max: amount,
  memory_bytes: amount,
  memory_max_bytes: amount,
  disks: z
    .array(
      z.object({
        target: text,
        device: text,
        source: text.nullable(),
        format: text.nullable(),
        writable: z.boolean(),
        size_bytes: amount.optional(),
        used_bytes: amount.optional(),
      }),
    )
    .readonly(),
  nics: z.array(z.object({ mac: text, type: text, source: text })).readonly(),
});

const details = z.object({
  name: guest,
  host: text,
  active: z.boolean(),
  /** False if the guest is down and has never run, and the host has its disks but no domain. */
  defined: z.boolean().optional(),
  /** False if `defined` is false and the host is not in the guest's class. */
  in_class: z.boolean().optional(),
  /** Since the guest started on this host, or migrated to it. */
  uptime_seconds: amount.optional(),
  /** 100 means that all virtual CPUs are busy. */
  cpu_percent: amount.optional(),
  /** What the guest's process occupies of its host's memory. */
  memory_used_bytes: amount.optional(),
  /** Set if they were requested, and the guest runs. */
  addresses: z.array(text).readonly().optional(),
  ...hardware.shape,
  /** Set if the guest will have other hardware after its next start. */
  next_start: hardware.optional(),
});

const snapshot = z.object({
  name: text,
  created_at: text,
  parent: text.nullable(),
  current: z.boolean(),
  memory: z.boolean(),
  external: z.boolean(),
  /** `complete`, `incomplete`, `partly-merged`, `changed` or `unknown`. */
  state: text.optional(),
  state_reason: text.optional(),
});

/** `root` is the folder of the backup's fleet. */
export const backupSourceSchema = z.object({ root: path, uuid: z.guid(), name: text.regex(folderName) });
const source = backupSourceSchema;

/** The state that the restore `job` has taken from a guest, and that `host` keeps. */
export const formerSourceSchema = z.object({ host: text, uuid: z.guid(), job: z.guid() });
export const stateSourceSchema = z.union([source, formerSourceSchema]);

/**
 * `replace`: the fleet has the guest. `add`: it was deleted. `copy`: it gets a new identity. `foreign`: it comes from
 * another fleet.
 */
const restoreMode = z.enum(["replace", "add", "copy", "foreign"]);

/** How a guest that is off is given its restored state. `left` lists the disks that it has had before. */
const restored = z.object({
  xml: text,
  left: z.array(z.object({ target: text, source: text, series: text.optional() })),
  /** The targets that are lost and that the backup lacks, so that the guest continues without them. */
  dropped: z.array(text).optional(),
  /** The targets whose former disks return, if a restore is undone. */
  returning: z.array(text).optional(),
  /** The guest's record has newer firmware state than the backup. */
  keepsFirmware: z.boolean(),
  /** Absent in a job of release 0.5.0. */
  guestId: text.optional(),
});

const task = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("grow-disk"), target: text, bytes: z.int().positive() }),
  z.object({ kind: z.literal("create-disk"), target: newName, bytes: z.int().positive(), ...inPool }),
  /** Creates the disk that `env_disk` and `env_baseline` will describe, for a guest that is not promised yet. */
  z.object({
    kind: z.literal("new-disk"),
    bytes: z.int().positive(),
    image: path.optional(),
    file: newName.optional(),
    guestId: text.optional(),
    ...inPool,
  }),
  /** Only checks that an existing image is free. */
  z.object({ kind: z.literal("use-disk"), target: newName, path }),
  z.object({ kind: z.literal("clone"), name: newName, uuid: z.guid(), pool: text.optional() }),
  z.object({ kind: z.literal("create-snapshot"), name: newName }),
  z.object({ kind: z.literal("revert-snapshot"), name: text }),
  z.object({ kind: z.literal("delete-snapshot"), name: text }),
  /** Deletes only those of the guest's images that `paths` names, which the operator has confirmed. */
  z.object({ kind: z.literal("delete-disks"), paths: z.array(path).optional(), epoch }),
  /** With `pool`, the task's guest is the name of one volume. `foreign` includes those that Berth has not created. */
  z.object({
    kind: z.literal("delete-volumes"),
    places: z.array(text).optional(),
    epoch,
    foreign: z.boolean().optional(),
    pool: text.optional(),
  }),
  /** The disk gets `cache` unless it states a mode. */
  z.object({
    kind: z.literal("move-disk"),
    target: newName,
    pool: text,
    id: z.guid(),
    cache: z.literal("none").optional(),
  }),
  /** Repairs all of `pool`, or the volumes of the guest `of`. A stored job with neither means the task's guest. */
  z.object({ kind: z.literal("repair-replicas"), pool: text.optional(), of: guest.optional(), from: text.optional() }),
  z.object({ kind: z.literal("verify-replicas"), pool: text }),
  /** A guest that has never run gets an id that derives from `id`. */
  z.object({ kind: z.literal("identify"), id: z.guid() }),
  z.object({ kind: z.literal("take-name"), from: guest, guestId: text }),
  /** `version` is that of the manifest. It is absent while a member runs release 0.5.0, which must read that. */
  z.object({
    kind: z.literal("back-up"),
    of: guest,
    isFull: z.boolean().optional(),
    isScheduled: z.boolean().optional(),
    version: z.literal(2).optional(),
  }),
  /** With `isPlanned`, `names` has the backups that the plan has shown, of which an earlier attempt may have deleted some. */
  z.object({
    kind: z.literal("delete-backups"),
    of: guest,
    names: z.array(text),
    id: text.optional(),
    isPlanned: z.boolean().optional(),
  }),
  /** Without `of`, it verifies all backups of the fleet. `root` is its folder in another directory. */
  z.object({
    kind: z.literal("verify-backups"),
    of: guest.optional(),
    root: path.optional(),
    isDue: z.boolean().optional(),
    uuid: z.guid().optional(),
  }),
  /** With `ifLost`, only a guest whose disks are proven lost gets new ones. The UUID of a copy is `id`. */
  z.object({
    kind: z.literal("restore"),
    source,
    mode: restoreMode,
    id: z.guid(),
    pool: text.optional(),
    /** The id that a guest without a record gets. */
    guestId: text.optional(),
    ifLost: z.boolean().optional(),
    /** It replaces the copy of another fleet's guest. */
    isRefresh: z.boolean().optional(),
  }),
  z.object({ kind: z.literal("check-former"), source: formerSourceSchema }),
  z.object({
    kind: z.literal("use-restored"),
    source: stateSourceSchema,
    mode: restoreMode,
    ...restored.shape,
    /** That of the backup, if it is another fleet's. */
    series: text.optional(),
    isRefresh: z.boolean().optional(),
  }),
  z.object({
    kind: z.literal("delete-copy"),
    disks: z.array(
      z.object({ type: text, place: text, protocol: text.exactOptional(), servers: z.array(text).readonly() }),
    ),
    modifiedMs: z.record(text, z.number()),
  }),
  z.object({ kind: z.literal("test-backup"), of: guest, source, waitSeconds: z.int().optional() }),
  /** `stamp` identifies the file that the plan has read. */
  z.object({ kind: z.literal("convert-ova"), path, pool: text, id: z.guid(), stamp: text.optional() }),
  z.object({ kind: z.literal("await-promise") }),
]);

const taskPlan = z.object({
  sentences: z.array(text),
  /** The files that the task creates or deletes. */
  paths: z.array(path).optional(),
  /** The same for volumes. */
  places: z.array(text).optional(),
  epoch,
  /** The definition of a clone, or the `<disk>` of a new volume. */
  xml: text.optional(),
  /** The targets that have left an existing image by a move or a restore, and so never get it again. */
  formerTargets: z.array(text).optional(),
  /** The image of a new disk boots only with UEFI. */
  needsUefi: z.boolean().optional(),
  /** The guest runs, and must be stopped for the task. */
  needsStop: z.boolean().optional(),
  /** Absent if a restore finds nothing to do. */
  restored: restored.optional(),
  /** A disk that the restore replaces is missing, so the restore cannot be undone. */
  lacksOldDisk: z.boolean().optional(),
  /** The guest in an OVA. `disks` has the `<disk>` of each new volume. */
  imported: z
    .object({
      stamp: text,
      cpus: z.int(),
      memoryMib: z.int(),
      isUefi: z.boolean(),
      disks: z.array(text),
      nics: z.array(z.object({ mac: text.optional(), network: text })),
    })
    .optional(),
  guestId: text.optional(),
});

const image = z.object({ path, shared: z.boolean(), ids: z.array(text).readonly(), inode: text.exactOptional() });

export const guestCalls = declareCalls(hostCallDefaults, {
  planTask: [z.object({ guest, task }), taskPlan, { timeoutMs: 55_000 }],
  snapshots: [z.object({ guest }), z.object({ items: z.array(snapshot) }), { timeoutMs: 20_000 }],
  /** The definitions of a guest and its networks. Empty if the host has no such guest. */
  exportGuest: [
    z.object({ guest }),
    z.object({
      existing: z
        .array(z.object({ name: text, type: text, state: z.enum(["create", "suspended", "down"]), xml: text }))
        .readonly(),
      notes: z.array(text).readonly(),
      /** The class that only this host has. */
      hostClass: text,
    }),
    { timeoutMs: 20_000 },
  ],
  /** `fresh` bypasses the caches. Guests that the host does not have are left out. */
  guestDetails: [
    z.object({ guests: z.array(guest).max(100), fresh: z.boolean().optional(), addresses: z.boolean().optional() }),
    z.object({ items: z.array(details) }),
    { timeoutMs: 20_000 },
  ],
  hostHas: [
    z.object({ kind: z.enum(["file", "bridge", "network"]), name: text }),
    z.object({ has: z.boolean() }),
    { timeoutMs: 15_000 },
  ],
  /**
   * The remaining disks of an earlier guest of this name and, with `isBuilt`, the files that `env_disk` would take.
   * `displaced` has the disks of still earlier guests that a promise with `env_disk` would describe.
   * A host that is asked with `isRelayed` asks no other.
   */
  keptDisks: [
    z.object({ guest, isBuilt: z.boolean(), isRelayed: z.boolean().optional() }),
    z.object({
      recorded: z.array(text),
      files: z.array(path),
      hasRecord: z.boolean().optional(),
      displaced: z.array(text).optional(),
    }),
    { timeoutMs: 30_000 },
  ],
  /** Which guests use these images, apart from `except`. */
  imageUsers: [
    z.object({ except: guest.optional(), images: z.array(image) }),
    z.object({ items: z.array(z.object({ path, guest: text })) }),
    { timeoutMs: 45_000 },
  ],
});

export type GuestCall = keyof typeof guestCalls;
export type GuestRequest<Name extends GuestCall> = RequestOf<(typeof guestCalls)[Name]>;
export type GuestResponse<Name extends GuestCall> = ResponseOf<(typeof guestCalls)[Name]>;
export type GuestDetails = z.infer<typeof details>;
export type Hardware = z.infer<typeof hardware>;
export type SnapshotItem = z.infer<typeof snapshot>;
export type GuestTask = z.infer<typeof task>;
export type TaskPlan = z.infer<typeof taskPlan>;
export type KnownImage = z.infer<typeof image>;
