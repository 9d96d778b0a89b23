import type { OperatorCommand } from "@berth/claims";

export function commandText(command: OperatorCommand): string {
  switch (command.kind) {
    case "confirm-dead":
      return `confirm ${command.host} dead`;
    case "reset-quorum":
      return `reset the quorum with voters ${command.voters.map(({ voter }) => voter).join(", ")}`;
    case "change-voters":
      return `change the voters to ${command.voters.map(({ voter }) => voter).join(", ")}`;
    case "change-profile":
      return `change the profile to ${command.profile.name}`;
    case "release":
      return `release ${command.guest}${command.to === undefined ? "" : ` to ${command.to}`}`;
    case "move":
      return `move ${command.guest}${command.to === undefined ? "" : ` to ${command.to}`}`;
    case "stay":
      return `keep ${command.guest}`;
    case "retry":
      return `retry ${command.guest}`;
    case "hold":
      return command.forMs === 0
        ? `end the hold of ${command.subject}`
        : `hold ${command.subject} for ${command.forMs / 1000} s`;
    case "stop":
      return `${command.forMs === 0 ? "start" : "stop"} ${command.guest}`;
    case "restarting":
      return command.powersOff ? "prepare for the power-off" : "prepare for an agent restart";
    case "shutdown":
      return "shut the fleet down";
    case "cancel-shutdown":
      return "cancel the shutdown";
    case "maintenance":
      return `${command.slot.step === "free" ? "free" : "take"} the maintenance slot`;
    case "switching-off":
      return "prepare for a host shutdown";
    case "claim":
      return `take ${command.guest}`;
    case "drain-terms":
      return "set the drain's options";
    case "drain":
      return "drain";
    case "cordon":
    case "uncordon":
      return command.kind;
    case "undrain":
      return "end the drain";
  }
}
