import type * as z from "zod";
import { acceptData } from "./commands/accept-data.ts";
import { balance, planBalance } from "./commands/balance.ts";
import { changeProfile } from "./commands/change-profile.ts";
import { claim } from "./commands/claim.ts";
import { confirmDead } from "./commands/confirm-dead.ts";
import { cordon, uncordon } from "./commands/cordon.ts";
import { drain, undrain } from "./commands/drain.ts";
import { hold } from "./commands/hold.ts";
import { maintenance, planMaintenance } from "./commands/maintenance.ts";
import { changeMembers, changeVoters } from "./commands/membership.ts";
import { cancelMove, move, planMove } from "./commands/move.ts";
import { reboot } from "./commands/reboot.ts";
import { release } from "./commands/release.ts";
import { resetQuorum } from "./commands/reset-quorum.ts";
import { retry } from "./commands/retry.ts";
import { cancelShutdown, shutdown } from "./commands/shutdown.ts";
import { start, stop } from "./commands/stop.ts";
import { switchingOff } from "./commands/switching-off.ts";
import { takeover } from "./commands/takeover.ts";
import type { Operation } from "./operation.ts";

export const commandTable = {
  "accept-data": acceptData,
  balance,
  "cancel-move": cancelMove,
  "cancel-shutdown": cancelShutdown,
  "change-members": changeMembers,
  "change-profile": changeProfile,
  "change-voters": changeVoters,
  claim,
  "confirm-dead": confirmDead,
  cordon,
  drain,
  hold,
  maintenance,
  move,
  "plan-balance": planBalance,
  "plan-maintenance": planMaintenance,
  "plan-move": planMove,
  reboot,
  release,
  "reset-quorum": resetQuorum,
  retry,
  shutdown,
  start,
  stop,
  "switching-off": switchingOff,
  takeover,
  uncordon,
  undrain,
};

export type Command = z.infer<(typeof commandTable)[keyof typeof commandTable]["schema"]>;

export function operationOf({ kind }: Command): Operation {
  return commandTable[kind];
}
