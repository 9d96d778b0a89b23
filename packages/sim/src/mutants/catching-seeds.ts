/**
 * The seed that last caught each mutant, which is tried first to save the search. An outdated entry costs only time:
 * `npm run sim -- --mutant NAME` then prints the new seed.
 */
export const catchingSeeds: Readonly<Record<string, number>> = {
  "accept-any": 73,
  "acks-counted": 109,
  "connections-live-on": 70,
  "copies-count-in-step": 52,
  "ended-hold-returns": 2,
  "failed-stop-returns": 28,
  "fence-in-quarantine": 8,
  "fences-not-durable": 49,
  "identity-is-not-claimed": 49,
  "keeps-its-locks": 137,
  "monotonic-holder": 159,
  "no-fence": 2,
  "no-kill": 7,
  "no-quarantine": 8,
  "no-recheck": 8,
  "no-watchdog": 8,
  "old-incarnation-is-awaited": 54,
  "one-life": 13,
  "operator-is-believed": 12,
  "paused-is-drained": 70,
  "reincarnated-while-alive": 49,
  "released-while-alive": 3,
  "starts-unfenced": 51,
  "stopped-guest-is-started": 4,
  "unknown-is-stopped": 96,
  "watchdog-always-fed": 19,
};
