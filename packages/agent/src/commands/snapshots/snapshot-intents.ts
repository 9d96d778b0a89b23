/** What a quorum stores about a snapshot job. `@berth/records/jobs/storage` explains most of the fields. */
import { z } from "zod";
import { filesIntent } from "../shared/job-files.ts";

const version = z.literal(1);
const path = z.string().startsWith("/");
const file = filesIntent.shape.files.element;
const overlays = z.array(file.extend({ target: z.string(), base: path, baseFormat: z.string() })).readonly();

export const externalIntent = z.object({ version, overlays });

export const mergeIntent = externalIntent.extend({
  hasBegun: z.boolean(),
  released: z.array(path).readonly(),
  incomplete: path.optional(),
  /** The snapshot's notes before the job. */
  notes: z
    .object({
      isMerging: z.literal(true).exactOptional(),
      modifiedMs: z.record(z.string(), z.number()).exactOptional(),
    })
    .optional(),
  /** The intact snapshots whose data moves into the images of the deleted one. */
  children: z.array(z.string()),
});

export const revertIntent = z.object({
  version,
  phase: z.enum(["planned", "loading", "applying", "applied"]),
  images: z.array(file.extend({ aside: path, base: z.object({ path, format: z.string() }).optional() })).readonly(),
  hasMemory: z.boolean(),
  barrier: path.optional(),
  isEncrypted: z.boolean(),
  /** The image below the barrier, as the guest's definition names it. */
  barred: path,
  /** The job's first host, and the epoch of its claim. */
  host: z.string(),
  epoch: z.number(),
  wasPaused: z.boolean(),
});

export type MergeDetails = Pick<z.infer<typeof mergeIntent>, "notes" | "children">;
export type RevertDetails = Pick<z.infer<typeof revertIntent>, "barred" | "host" | "epoch" | "wasPaused">;
