/** The fleet setting that `berth backup setup` signs. It is stored and sent, so its field names are fixed. */
import * as z from "zod";

export const backupPlanKey = "backups.plan";

const directory = z
  .string()
  .regex(/^(?:\/(?!\.\.?(?:\/|$))[^/\0\n]+)+$/, "an absolute path without . or .. is needed")
  .max(1_024);

export const backupPlanSchema = z.object({
  version: z.literal(1),
  /** Names this set-up in the marker of the fleet's folder. Release 0.5.0 has stored none. */
  id: z.uuid().optional(),
  directory,
  /** The operator accepts that other users than root can read the directory. */
  mayBeExposed: z.boolean().optional(),
  /** By each host's local time. */
  at: z.string().regex(/^(?:[01]\d|2[0-3]):[0-5]\d$/, "a time such as 02:00 is needed"),
  keepDays: z.int().min(1).max(36_500),
  keepMonths: z.int().min(0).max(1_200),
  /** Chains end after `keepDays`. Without it, as in a set-up of release 0.5.0, only a new month ends one. */
  endsChains: z.boolean().optional(),
  /** When `at` was last changed. The new time does not apply to the past. */
  atSinceMs: z.int().optional(),
  /** A local directory for what guests overwrite during their backups. */
  scratch: directory.optional(),
  /** The public half of the recovery key, in base64url. */
  publicKey: z.string().length(43),
  /** When backups were set up. */
  sinceMs: z.int(),
});

export type BackupPlan = z.infer<typeof backupPlanSchema>;
