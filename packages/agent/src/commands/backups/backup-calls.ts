import { fleetSettingSchema } from "@berth/runtime/config/fleet-settings";
import * as z from "zod";
import { declareCalls, jobCallDefaults } from "../../core/call-table.ts";
import { formerSourceSchema, stateSourceSchema } from "../../guests/guest-calls.ts";
import { formerStateSchema } from "./former-state.ts";

/** Only hosts with the feature `backups` have these calls. */
export const backupCalls = declareCalls(jobCallDefaults, {
  /** Checks the directory of a plan that is not in force yet (`set-up-check.ts`). `abandon` takes `prepare` back. */
  checkBackups: [
    z.object({
      setting: fleetSettingSchema,
      stamp: z.string(),
      action: z.enum(["inspect", "prepare", "read", "abandon"]),
    }),
    z.object({
      /** The host finds the backups of the plan in force in that directory. */
      hasFolder: z.boolean().optional(),
      isShared: z.boolean().optional(),
      /** The directory is on the file system of `/`, as an empty mount point usually is. */
      isOnSystemDisk: z.boolean().optional(),
      isExposed: z.boolean().optional(),
    }),
    { timeoutMs: 150_000 },
  ],
  /** Has a host fetch the firmware state of a restore, so that it can finish the job without the backup and its key. */
  fetchFirmware: [z.object({ id: z.uuid(), source: stateSourceSchema }), z.object({}), { timeoutMs: 10_000 }],
  formerState: [formerSourceSchema, formerStateSchema, { timeoutMs: 10_000 }],
  /** Asks the origin of a restore for the key of its backup's TPM state. */
  tpmKey: [z.object({ id: z.string(), ephemeral: z.string().length(43) }), z.object({ key: z.string() })],
});
