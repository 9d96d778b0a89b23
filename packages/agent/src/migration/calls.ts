/**
 * Request and response schemas of the migration calls between agents. Unknown keys from later releases are ignored.
 *
 * The field names are part of the wire format. `door` is a migration endpoint, and `knock` asks for one in order to
 * test the connection. `boots` means a restart on the destination instead of a live migration. `pausedByHand` marks a
 * guest that an operator paused. `vouched` confirms that disks which libvirt considers local are shared.
 */

import { guestId as guest, hostId as host } from "@berth/p2p/schemas/common-schema";
import { z } from "zod";
import { declareCalls, hostCallDefaults, type RequestOf, type ResponseOf } from "../core/call-table.ts";

const id = z.string().regex(/^[0-9a-f]{32}$/);
const text = z.string();
const amount = z.number().nonnegative();
const path = text.startsWith("/");
const operator = text.min(1).max(256);
const nothing = z.object({});

/** This is no enum, because later releases may add codes. */
const code = text.max(128).optional();
const obstacle = z.object({ why: text, remedy: text, code });
const endpoint = z.object({ port: z.int().min(1).max(65_535), address: text });
const directEndpoint = endpoint.extend({ address: z.union([z.ipv4(), z.ipv6()]) });
/** Sent by a host that has opted in to the direct transport. `version` is its hypervisor's version. */
const directOffer = z.object({ version: amount, cpus: z.int().min(1), obstacle: text.optional() });
/** Absent until the transport is chosen, and for a manual migration. */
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
  /** The image's identity across hosts (`ClassifiedDisk.identity`). */
  name: text.optional(),
  local: z.boolean(),
  isFile: z.boolean(),
  inode: text,
  bytes: amount,
  usedBytes: amount,
});

const disk = z.object({
  target: text,
  path,
  format: text,
  encrypted: z.boolean(),
  capacityBytes: amount,
  access: z.enum(["read", "write", "shared"]),
  top: image,
  below: z.array(image),
});

const plan = z.object({
  guest,
  from: host,
  to: host.nullable(),
  /** `boot`: the guest is restarted on the destination. `stay`: it could not run there, and does not move. */
  how: z.enum(["live", "boot", "stay"]),
  /** Why the migration is not live, or not direct although both hosts have opted in, and how to make it so. */
  reason: text.nullable(),
  remedy: text.nullable(),
  memory_bytes: amount,
  disk_bytes: amount,
  transport,
  /** The placement rules that the move breaks, which `reason` names too. Absent if it breaks none. */
  broken_rules: z.array(z.object({ guest, host, rule: text, reason: text })).optional(),
});

const item = z.object({
  guest,
  from: host,
  to: host.nullable(),
  reason: text.nullable(),
  phase: z.enum(["waiting", "preparing", "disks", "memory", "post-copy", "arrived", "boot", "failed"]),
  memory_bytes: amount,
  memory_left_bytes: amount,
  disk_bytes: amount,
  disk_left_bytes: amount,
  bytes_per_second: amount,
  left_seconds: amount.nullable(),
  throttle_percent: amount,
  stale_disks: z.array(path),
  transport,
});

/** Calls that operators send to a guest's owner, by their names in the API. */
export const operatorCalls = {
  plan: [
    z.object({
      guest,
      to: host.optional(),
      /** Other guests that leave at the same time and also need capacity. */
      among: z.array(guest).optional(),
      /** Other moves at the same time whose destinations are chosen already. */
      alongside: z.array(z.object({ guest, to: host })).optional(),
    }),
    plan,
  ],
  start: [
    z.object({
      moves: z.array(z.object({ guest, to: host.optional(), boots: z.boolean() })),
      tuning: tuning.optional(),
      /** Set if the migrations are part of a drain, so that `undrain` cancels them. */
      drain: z.boolean().optional(),
      /** The drain also shuts down guests that no other host can start. */
      anyway: z.boolean().optional(),
      /** Seconds after which a guest that has not arrived is restarted on the destination instead. */
      bootAfter: amount.optional(),
      operator,
    }),
    nothing,
  ],
  cancel: [z.object({ guest, operator }), nothing],
  list: [nothing, z.object({ items: z.array(item) })],
} as const;

/** @until 0.7.0: release 0.5.0 takes NOT_FOUND to mean that the owner cannot migrate at all, and restarts its guests. */
const reservedCodes = ["NOT_FOUND"] as const;

/** How long a paused guest waits for its destination. */
export const pausedMaxMs = 15_000;

/**
 * If a call is lost, the migration fails and the guest keeps running. Calls before the transfer end with their peer,
 * since nothing is lost by that, and so do those after it, since a failover to this host would wait for them. Calls
 * during the transfer may still succeed after a reconnection, which saves the migration.
 */
export const moveCalls = declareCalls(hostCallDefaults, {
  plan: [...operatorCalls.plan, { timeoutMs: 50_000, reservedCodes }],
  startMoves: [...operatorCalls.start, { reservedCodes }],
  cancelMove: [...operatorCalls.cancel, { reservedCodes }],
  listMoves: [...operatorCalls.list, { reservedCodes }],
  // Calls from the source to the destination.
  examine: [
    z.object({ guest, xml: text.optional(), disks: z.array(disk) }),
    z.object({
      refusal: text.optional(),
      obstacle: obstacle.optional(),
      copied: z.array(text),
      lacksDisk: z.boolean(),
      /** Whether a file exists at every disk's path. The guest would boot from those, as after a failover. */
      hasImages: z.boolean().optional(),
      direct: directOffer.optional(),
      /** @until 0.7.0: release 0.5.0 sends a guest's `history` only to a host that states this. */
      acceptsHistory: z.boolean().optional(),
    }),
    { timeoutMs: 20_000, endsIfPeer: "lost" },
  ],
  knock: [z.object({ id }), endpoint],
  /** Sent only to a host whose `examine` response offered the direct transport. */
  knockDirect: [z.object({ id }), directEndpoint],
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
      /** The packed snapshots and checkpoints. */
      history: text.optional(),
      /** The policy text that is in force in `definition`, and the definition that it produced. */
      policy: z.object({ stated: text, applied: text }).optional(),
      /** Set while changes wait for a restart: the definition that the guest runs with, and the rejected changes. */
      pending: z.object({ definition: text, tried: z.record(text, text) }).optional(),
    }),
    z.object({ ticket: text, cookie: text, door: endpoint, direct: directEndpoint.optional() }),
    { timeoutMs: 120_000, endsIfPeer: "lost" },
  ],
  finish: [
    z.object({ id, cookie: text, postCopy: z.boolean() }),
    z.object({ cookie: text }),
    { timeoutMs: pausedMaxMs },
  ],
  landed: [z.object({ id }), z.object({ over: z.boolean(), cookie: text.optional() })],
  drop: [z.object({ id }), nothing],
  // Sent after the guest has arrived.
  forgetCheckpoints: [
    z.object({ id, snapshots: z.boolean().optional() }),
    nothing,
    { timeoutMs: 30_000, endsIfPeer: "lost" },
  ],
  defineCheckpoint: [
    z.object({ id, xml: text, validate: z.boolean() }),
    z.object({ intact: z.boolean() }),
    { timeoutMs: 30_000, endsIfPeer: "lost" },
  ],
  // Calls from the destination to the source.
  outcome: [z.object({ id }), z.object({ guest: z.enum(["moving", "left", "stayed"]) })],
  follow: [z.object({ id, guest, ticket: text }), nothing],
});

type Calls = Omit<typeof moveCalls, OperatorCall> & typeof operatorCalls;
export type OperatorCall = keyof typeof operatorCalls;
export type CallRequest<Name extends keyof Calls> = RequestOf<Calls[Name]>;
export type CallResponse<Name extends keyof Calls> = ResponseOf<Calls[Name]>;

export type Image = z.infer<typeof image>;
export type OfferedDisk = z.infer<typeof disk>;
export type MigrationEndpoint = z.infer<typeof endpoint>;
export type DirectOffer = z.infer<typeof directOffer>;
export type MovePlan = z.infer<typeof plan>;
export type MoveItem = z.infer<typeof item>;
