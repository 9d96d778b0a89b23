import * as z from "zod";
import { resourceName, resourceSchema } from "./drbd-resource-file.ts";
import { markSchema } from "./owner-mark.ts";

const { pool } = resourceSchema.shape;
const named = z.object({ pool, name: resourceName });
const nothing = z.object({});

/** For calls that read a disk, or wait for other work on it. */
const slow = { timeoutMs: 86_400_000 };
/** Zeroing 3 TiB at 30 MiB/s takes more than a day. A timer can wait for almost 25 days. */
const erasing = { timeoutMs: 24 * 86_400_000 };

/** The calls to a host of the pool. Their names and fields are part of the wire format. */
export const replicaCalls = {
  surveyReplicas: [
    z.object({ pool }),
    z.object({
      node: z.string(),
      names: z.array(z.string()),
      takenSlots: z.array(z.int()),
      totalBytes: z.number(),
      freeBytes: z.number(),
      extentBytes: z.number().optional(),
    }),
  ],
  /** `disk` is DRBD's state of the local disk. `hasData` is false unless both logical volumes are whole. */
  readReplica: [
    named,
    z.object({
      resource: resourceSchema.optional(),
      hasData: z.boolean(),
      isPrimary: z.boolean(),
      disk: z.string(),
      /** Absent if the replica does not show its fleet. */
      fleet: z.string().optional(),
      mark: markSchema.omit({ fleet: true }).optional(),
    }),
  ],
  createReplica: [resourceSchema, nothing, erasing],
  /** Adds an erased extension, which the device does not use yet. */
  extendReplica: [resourceSchema, nothing, erasing],
  describeReplica: [resourceSchema, nothing],
  /** Recreates what is missing. DRBD fills a replica with new metadata from its peer, and never the reverse. */
  restoreReplica: [resourceSchema, nothing, slow],
  removeReplica: [named, nothing, slow],
  /** Both hosts run it at once. It shows whether a connection on the resource's port succeeds in either direction. */
  probeLink: [resourceSchema, z.object({ isConnected: z.boolean() })],
  /** `fraction` is absent unless the replica is being erased. With `stop`, the call that erases it fails. */
  followErasure: [named.extend({ stop: z.boolean() }), z.object({ fraction: z.number().optional() })],
  /** Frees an extension that the resource file does not state. */
  shrinkReplica: [named, nothing, slow],
  /** The size that DRBD's metadata states, which is 0 if the device has never had one. */
  measureReplica: [named, z.object({ bytes: z.number() }), slow],
  digestReplica: [
    named.extend({
      offset: z.int().min(0),
      bytes: z
        .int()
        .min(1)
        .max(2 ** 26),
    }),
    z.object({ digest: z.string() }),
    slow,
  ],
} as const;

type Calls = typeof replicaCalls;
export type ReplicaCall = keyof Calls;
export type ReplicaRequest<Call extends ReplicaCall> = z.infer<Calls[Call][0]>;
export type ReplicaResponse<Call extends ReplicaCall> = z.infer<Calls[Call][1]>;
