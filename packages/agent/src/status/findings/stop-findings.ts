import { startCommand, stoppedText } from "../../membership/stops.ts";
import { atMost, type FindingInput, type FindingResult, listed } from "./finding.ts";

/** Lists the guests that an operator has stopped. That is intentional, so the fleet still counts as healthy. */
export function stoppedGuests({ status }: FindingInput): FindingResult | undefined {
  const { stopped = [] } = status.guests;
  const [first] = stopped;
  if (first === undefined) return undefined;
  const names = stopped.map(({ name }) => name);
  return {
    headline: stopped.length === 1 ? `${first.name} is ${stoppedText(first)}` : `Stopped: ${listed(names)}`,
    lines: atMost(
      stopped.map((guest) => `${guest.name}: ${stoppedText(guest)}; \`${startCommand(guest.name)}\` starts it`),
    ),
    guests: names,
    isQuiet: true,
  };
}
