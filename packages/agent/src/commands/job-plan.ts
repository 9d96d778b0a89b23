import { type StepKind, stepTraits } from "@berth/records/jobs/job";
import * as z from "zod";
import type { WantedGuest } from "../status/views/push-capacity.ts";
import { effectSchema } from "./hardware/hardware-effects.ts";

const texts = z.array(z.string()).readonly();

const subjectSchema = z.object({
  guest: z
    .object({
      name: z.string(),
      id: z.string().nullable().describe("Null until the guest has a state record."),
      uuid: z.string().nullable(),
      after_epoch: z.int().describe("The last epoch of a deleted guest with the same name and UUID, or 0."),
      promised: z.boolean(),
    })
    .nullable(),
  disks: texts.describe("The disks that the guest writes to, now or after its next start."),
  backup: z.string().nullable(),
  snapshot: z.object({ name: z.string(), created_at: z.string() }).nullable(),
});

export type PlanSubject = Readonly<z.infer<typeof subjectSchema>>;

/** The response to the dry run of a guest command. Its field names are fixed. */
export const jobPlanSchema = z.object({
  id: z.string().describe("The id that the job gets if the request repeats it."),
  host: z.string().nullable().describe("The host that has the guest."),
  steps: z.array(z.enum(Object.keys(stepTraits) as StepKind[])).readonly(),
  sentences: texts.describe("What the job would do. A warning begins with `warning: `."),
  paths: texts.describe("The files that the job creates or deletes."),
  subject: subjectSchema.describe("What the job would destroy, replace or change."),
  confirmation: z.string().describe("As `plan` of a request, this token binds the job to what the dry run has shown."),
  effects: z.array(effectSchema).readonly().describe("The changes that the running guest is to take."),
  /** @until 0.7.0: the CLI of 0.5.0 repeats the checks of images and links if this field is absent. */
  checked: z.literal(true).describe("The agent has checked the images and links."),
  policy: z
    .object({
      entry: z.string().nullable(),
      bundle: z.string(),
      digest: z.string(),
      unchanged: z.boolean(),
      notes: texts,
      guests: z
        .array(
          z.object({
            guest: z.string(),
            placementKey: z.string(),
            wishes: z.object({}).loose() as z.ZodType<WantedGuest["wishes"]>,
            memoryKib: z.number().optional(),
          }),
        )
        .readonly()
        .optional()
        .describe("The changed guests that need a host. Absent if the policy may affect other guests too."),
    })
    .optional()
    .describe("The policy that the job would push, unless it changes none."),
});

export type JobPlan = Readonly<z.infer<typeof jobPlanSchema>>;
