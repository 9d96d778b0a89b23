import type { LogEvent, OperatorCommand } from "@berth/claims";

export function stepEvent(command: OperatorCommand): LogEvent {
  const base = { level: "info", code: "OPERATOR" } as const;
  switch (command.kind) {
    case "restarting":
    case "drain-terms":
      return { ...base, text: "set the drain's options" };
    case "cordon":
      return { ...base, text: "cordoned this host" };
    case "uncordon":
      return { ...base, text: "ended this host's cordon" };
    case "drain":
      return { ...base, text: "requested a drain of this host" };
    case "undrain":
      return { ...base, text: "requested the end of this host's drain" };
    case "release": {
      const to = command.to === undefined ? "" : ` for ${command.to}`;
      return { ...base, guest: command.guest, text: `requested the release of ${command.guest}${to}` };
    }
    case "move":
      return {
        ...base,
        guest: command.guest,
        text: `requested a move of ${command.guest} to ${command.to ?? "another host"}`,
      };
    case "stay":
      return { ...base, guest: command.guest, text: `requested cancellation of the move of ${command.guest}` };
    case "retry":
      return { ...base, guest: command.guest, text: `requested a retry of ${command.guest}` };
    case "hold":
      return { ...base, text: `asked to ${command.forMs === 0 ? "end the hold of" : "hold"} ${command.subject}` };
    case "stop": {
      const { guest, by, forMs } = command;
      return { ...base, guest, text: `${by} asked to ${forMs === 0 ? "start" : "stop"} ${guest}` };
    }
    case "switching-off":
      return { ...base, text: "reported that this host is shutting down" };
    case "shutdown":
      return { ...base, text: `requested a shutdown of the fleet${command.powersOff ? ", with a power-off" : ""}` };
    case "cancel-shutdown":
      return { ...base, text: "canceled the shutdown of the fleet" };
    case "maintenance": {
      const { host, step, reason } = command.slot;
      const what =
        { draining: "requests the slot", free: "frees the slot", failed: "has failed" }[step as string] ?? `is ${step}`;
      const text = `the maintenance of ${host} ${what}${reason === "" ? "" : `: ${reason}`}`;
      return { level: step === "failed" ? "warning" : "info", code: "MAINTENANCE", host, text };
    }
    case "claim":
      return { ...base, guest: command.guest, text: `requested a takeover of ${command.guest} by this host` };
    case "confirm-dead":
      return { ...base, host: command.host, text: `${command.operator} confirms that ${command.host} is powered off` };
    case "change-profile":
      return { ...base, text: `requested profile ${command.profile.name}` };
    case "change-voters":
      return { ...base, text: `requested the voters ${command.voters.map(({ host }) => host).join(", ")}` };
    case "reset-quorum": {
      const { operator, reason, voters } = command;
      return {
        ...base,
        text: `${operator} resets the quorum to ${voters.map(({ host }) => host).join(", ")}: ${reason}`,
      };
    }
  }
}
