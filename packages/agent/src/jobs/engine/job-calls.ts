/** The calls between agents about jobs. Their names and fields are part of the wire format. */

import * as z from "zod";
import { declareCalls, jobCallDefaults } from "../../core/call-table.ts";
import {
  ballotSchema,
  caughtUpSchema,
  entrySchema,
  jobSchema,
  progressSchema,
  pushedSchema,
  runSchema,
} from "./job-schema.ts";

const nothing = z.object({});
const withJob = z.object({ job: jobSchema });
const withId = z.object({ id: z.string() });

export const jobCalls = declareCalls(jobCallDefaults, {
  vote: [
    withJob.extend({ promise: ballotSchema.optional() }),
    entrySchema.extend({ isAccepted: z.boolean(), countsIn: z.int() }),
  ],
  unfinished: [nothing, z.object({ ids: z.array(z.string()) })],
  list: [
    z.object({ afterId: z.string() }),
    z.object({
      config: z.int(),
      caughtUp: caughtUpSchema.optional(),
      ids: z.array(z.string()).readonly(),
      hasMore: z.boolean(),
    }),
  ],
  /** `progress` is set while the host may be working on the job. */
  read: [withId, entrySchema.partial().extend({ progress: progressSchema.optional() }), { timeoutMs: 3_000 }],
  endedRun: [z.object({ host: z.string() }), z.object({ run: runSchema.optional() }), { timeoutMs: 3_000 }],
  start: [withJob, withJob, { timeoutMs: 50_000 }],
  cancel: [withId, nothing],
  mayPush: [withJob, nothing],
  push: [withJob, pushedSchema, { timeoutMs: 600_000 }],
  findPush: [withJob, z.object({ pushed: pushedSchema.optional() }), { timeoutMs: 600_000 }],
});
