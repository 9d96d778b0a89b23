import type { Note, OperatorCommand } from "@berth/claims";

/** The event log's entry for a command that reaches the protocol. */
export function stepEvent(command: OperatorCommand): Note {
  const note = { level: "info", code: "OPERATOR" } as const;
  switch (command.kind) {
    case "restarting":
    case "drain-terms":
      return { ...note, text: "told what the drain may do" };
    case "drain":
      return { ...note, text: "asked to drain this host" };
    case "undrain":
      return { ...note, text: "asked to take guests here again" };
    case "release": {
      const to = command.to === undefined ? "" : ` for ${command.to}`;
      return { ...note, guest: command.guest, text: `asked to release ${command.guest}${to}` };
    }
    case "move":
      return {
        ...note,
        guest: command.guest,
        text: `asked to move ${command.guest} to ${command.to ?? "another host"}`,
      };
    case "stay":
      return { ...note, guest: command.guest, text: `asked to call off the move of ${command.guest}` };
    case "retry":
      return { ...note, guest: command.guest, text: `asked to try ${command.guest} again` };
    case "hold":
      return { ...note, text: `asked to ${command.forMs === 0 ? "end the hold of" : "hold"} ${command.subject}` };
    case "switching-off":
      return { ...note, text: "told that this host is being switched off" };
    case "claim":
      return { ...note, guest: command.guest, text: `asked to take ${command.guest} over here` };
    case "confirm-dead":
      return { ...note, host: command.host, text: `${command.operator} vouches that ${command.host} is off` };
    case "change-voters":
      return { ...note, text: `asked for the voters ${command.voters.map(({ host }) => host).join(", ")}` };
    case "reset-quorum": {
      const { operator, reason, voters } = command;
      return {
        ...note,
        text: `${operator} resets the quorum to ${voters.map(({ host }) => host).join(", ")}: ${reason}`,
      };
    }
  }
}
