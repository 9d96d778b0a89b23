import { fleetSettingSchema } from "@berth/runtime/config/fleet-settings";
import * as z from "zod";

/** Only hosts with the feature `backups` have these calls. */
export const backupCalls = {
  /** Prepares or reads the directory of a plan that is not in force yet. `abandon` removes an unused folder. */
  checkBackups: [
    z.object({ setting: fleetSettingSchema, stamp: z.string(), action: z.enum(["prepare", "read", "abandon"]) }),
    z.object({}),
  ],
  /** Asks the origin of a restore for the key of its backup's TPM state. */
  tpmKey: [z.object({ id: z.string(), ephemeral: z.string().length(43) }), z.object({ key: z.string() })],
} as const;
