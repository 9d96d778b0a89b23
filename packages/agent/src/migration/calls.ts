/** What agents ask each other about moves, each with its answer. Keys that a later release adds are passed over. */

import { guestId as guest, hostId as host } from "@berth/p2p/schemas/common-schema";
import { z } from "zod";

const id = z.string().regex(/^[0-9a-f]{32}$/);
const text = z.string();
const amount = z.number().nonnegative();
const path = text.startsWith("/");
const operator = text.min(1).max(256);
const nothing = z.object({});

const obstacle = z.object({ why: text, remedy: text });
const door = z.object({ port: z.int().min(1).max(65_535), address: text });
const directDoor = door.extend({ address: z.union([z.ipv4(), z.ipv6()]) });
/** Of a host that has opted in to the direct transport. `version`: its hypervisor's. */
const directOffer = z.object({ version: amount, cpus: z.int().min(1), obstacle: text.optional() });
/** Of a live migration's memory. Absent before it is chosen, for a manual migration, and from an older release. */
const transport = z.enum(["relay", "direct"]).optional();
const speed = {
  bandwidth: z.int().min(0).max(1_000_000),
  maxPauseMs: z.int().min(1).max(60_000),
  autoConverge: z.boolean(),
};
const terms = z.object({
  ...speed,
  copied: z.array(text),
  vouched: z.boolean(),
  postCopy: z.boolean(),
  direct: z.object({ channels: z.int().min(1).max(255) }).optional(),
});
const tuning = z.object({
  bandwidth: speed.bandwidth.exactOptional(),
  maxPauseMs: speed.maxPauseMs.exactOptional(),
  autoConverge: speed.autoConverge.exactOptional(),
  postCopyAfter: amount.exactOptional(),
});

const image = z.object({
  path,
  /** `DiskIdentity.name`. */
  name: text.optional(),
  local: z.boolean(),
  isFile: z.boolean(),
  inode: text,
  bytes: amount,
  usedBytes: amount,
});

const disk = z.object({
  ...{ target: text, path, format: text, encrypted: z.boolean(), capacityBytes: amount },
  access: z.enum(["read", "write", "shared"]),
  top: image,
  below: z.array(image),
});

const plan = z.object({
  ...{ guest, from: host, to: host.nullable() },
  /** `stay`: it would run nowhere else. */
  how: z.enum(["live", "boot", "stay"]),
  /** Why not live, and what would make it so. Of a live migration: why not direct, although both hosts have opted in. */
  ...{ reason: text.nullable(), remedy: text.nullable() },
  ...{ memory_bytes: amount, disk_bytes: amount },
  transport,
});

const item = z.object({
  ...{ guest, from: host, to: host.nullable(), reason: text.nullable() },
  phase: z.enum(["waiting", "preparing", "disks", "memory", "post-copy", "arrived", "boot", "failed"]),
  ...{ memory_bytes: amount, memory_left_bytes: amount, disk_bytes: amount, disk_left_bytes: amount },
  ...{ bytes_per_second: amount, left_seconds: amount.nullable(), throttle_percent: amount },
  stale_disks: z.array(path),
  transport,
});

/** Of operators, to a guest's owner. */
export const operatorCalls = {
  /** `among`: guests that leave with it, and need room too. */
  plan: [z.object({ guest, to: host.optional(), among: z.array(guest).optional() }), plan],
  start: [
    z.object({
      moves: z.array(z.object({ guest, to: host.optional(), boots: z.boolean() })),
      tuning: tuning.optional(),
      /** They are part of a drain, and `undrain` takes them back. */
      drain: z.boolean().optional(),
      /** The drain also shuts down guests that no other host can start. */
      anyway: z.boolean().optional(),
      /** Seconds after which what has not arrived boots instead. */
      bootAfter: amount.optional(),
      operator,
    }),
    nothing,
  ],
  cancel: [z.object({ guest, operator }), nothing],
  list: [nothing, z.object({ items: z.array(item) })],
} as const;

/** Question and answer by name. */
export const moveCalls = {
  ...operatorCalls,
  // The source asks the destination.
  examine: [
    z.object({ guest, xml: text.optional(), disks: z.array(disk) }),
    z.object({
      refusal: text.optional(),
      obstacle: obstacle.optional(),
      copied: z.array(text),
      lacksDisk: z.boolean(),
      /** Something lies at the path of each disk: the guest would boot from that, as after a takeover. */
      hasImages: z.boolean().optional(),
      direct: directOffer.optional(),
    }),
  ],
  /** The peer probes the caller's ports, for doctor. An older release refuses the call. */
  probePorts: [
    z.object({}),
    z.object({
      isProbed: z.boolean(),
      faults: z
        .array(
          z.object({
            purpose: z.enum(["peers", "lease", "join", "migration"]),
            port: z.number().int(),
            isFirewall: z.boolean(),
            text: z.string().max(1_000),
          }),
        )
        .max(8),
    }),
  ],
  knock: [z.object({ id }), door],
  /** Only to a host whose `examine` has offered the direct transport. */
  knockDirect: [z.object({ id }), directDoor],
  prepare: [
    z.object({
      id,
      guest,
      pausedByHand: z.boolean(),
      terms,
      disks: z.array(disk),
      xml: text,
      cookie: text,
      definition: text.optional(),
    }),
    z.object({ ticket: text, cookie: text, door, direct: directDoor.optional() }),
  ],
  finish: [z.object({ id, cookie: text, postCopy: z.boolean() }), z.object({ cookie: text })],
  landed: [z.object({ id }), z.object({ over: z.boolean(), cookie: text.optional() })],
  drop: [z.object({ id }), nothing],
  // After the guest has arrived. An older release refuses these two.
  forgetCheckpoints: [z.object({ id }), nothing],
  defineCheckpoint: [z.object({ id, xml: text, validate: z.boolean() }), z.object({ intact: z.boolean() })],
  // The destination asks the source.
  outcome: [z.object({ id }), z.object({ guest: z.enum(["moving", "left", "stayed"]) })],
  follow: [z.object({ id, guest, ticket: text }), nothing],
} as const;

/** Name of a call. */
export type Call = keyof typeof moveCalls;
/** Name of a call that the local API passes on. */
export type OperatorCall = keyof typeof operatorCalls;
/** What a call carries. */
export type CallRequest<Name extends Call> = z.infer<(typeof moveCalls)[Name][0]>;
/** What comes back. */
export type CallResponse<Name extends Call> = z.infer<(typeof moveCalls)[Name][1]>;

/** A file or device as one host finds it. */
export type Image = z.infer<typeof image>;
/** A disk with its images as the source finds them. */
export type OfferedDisk = z.infer<typeof disk>;
/** Where the destination waits for the link. */
export type MigrationEndpoint = z.infer<typeof door>;
export type DirectOffer = z.infer<typeof directOffer>;
/** How a guest would go. */
export type MovePlan = z.infer<typeof plan>;
/** How a move stands. */
export type MoveItem = z.infer<typeof item>;
