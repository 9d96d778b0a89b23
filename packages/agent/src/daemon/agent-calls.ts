import { backupCalls } from "../commands/backups/backup-calls.ts";
import { guestCalls } from "../guests/guest-calls.ts";
import { inspectionCalls } from "../guests/inspection-calls.ts";
import { jobCalls } from "../jobs/engine/job-calls.ts";
import { loadCalls } from "../load/load-calls.ts";
import { moveCalls } from "../migration/calls.ts";
import { signingCalls } from "../operations/policy-signing.ts";
import { orderCalls } from "../operations/remote-commands.ts";
import { poolCalls } from "../pools/pool-calls.ts";
import { portCalls } from "../status/health/port-monitor.ts";

/** Every call between agents but the console's. No two parts may use the same name. */
export const agentCalls = {
  ...guestCalls,
  ...inspectionCalls,
  ...poolCalls,
  ...moveCalls,
  ...portCalls,
  ...orderCalls,
  ...signingCalls,
  ...backupCalls,
  ...jobCalls,
  ...loadCalls,
};
