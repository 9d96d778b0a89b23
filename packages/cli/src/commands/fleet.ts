import type { Command } from "commander";
import type { Session } from "../core/session.ts";
import { defineBackupCommands } from "../membership/backup-commands.ts";
import { defineEntryCommands } from "../membership/entry-commands.ts";
import { defineKeyCommands } from "../membership/key-commands.ts";
import { defineLeaveCommand } from "../membership/leave-command.ts";
import { defineMemberCommands } from "../membership/member-commands.ts";
import { defineProfileCommand } from "../membership/profile-command.ts";
import { defineShutdownCommand } from "../shutdown/fleet-shutdown.ts";

export function define(command: Command, session: Session): void {
  defineEntryCommands(command, session);
  defineLeaveCommand(command, session);
  defineMemberCommands(command, session);
  defineProfileCommand(command, session);
  defineShutdownCommand(command, session);
  defineKeyCommands(command, session);
  defineBackupCommands(command, session);
}
