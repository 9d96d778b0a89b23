/** The commands that the suite runs, and those that it leaves to others. */

/** These change nothing, so they can be repeated until both fleets have caught up. */
const views = [
  ...["status", "get", "describe", "explain", "events", "peers", "audit", "check", "plan", "promises"],
  ...["snapshot list", "pool volumes", "policy status", "policy diff", "policy log", "fleet members"],
];
const plain = [
  "fleet voters",
  "pool add",
  "pool remove",
  "policy pull",
  "reload",
  "fmt",
  "converge",
  "config set",
  "notify",
];
const audited = ["start", "retry", "undrain", "cordon", "uncordon", "reset-quorum"];
const confirmed = [
  ...["new", "set", "attach", "detach", "clone", "delete", "cancel", "reboot", "stop", "import", "accept-data"],
  ...["snapshot create", "snapshot revert", "snapshot delete", "pool delete-volume", "pool repair"],
  ...["policy push", "policy edit", "policy rollback", "move", "release", "drain", "balance", "maintain", "hold"],
  ...["fleet shutdown", "confirm-dead", "takeover"],
];

export const omittedCommands: Readonly<Record<string, readonly string[]>> = {
  "is not in the latest release": ["rename", "top"],
  "acts on membership, keys or settings": [
    ...["init", "join", "leave", "address", "remove", "role", "profile", "key", "backup", "restore"].map(
      (name) => `fleet ${name}`,
    ),
    ...["witness", "token", "keys", "forget", "config unset"],
  ],
  "is newer than the last release": ["backup", "restore"],
  "needs a DRBD pool": ["pool verify"],
  "describes the machine or the installation": ["version", "doctor", "debug", "classes", "config show", "config check"],
  "needs no fleet": ["demo", "sim", "language-server", "man-page", "completion"],
  "is run by systemd, libvirt or DRBD": ["agent", "dead-man", "host-shutdown", "hook", "mark-replica"],
};

export const isOneOf = (line: string, commands: readonly string[]) =>
  commands.some((command) => `${line} `.startsWith(`${command} `));

export const isRepeatable = (line: string) => isOneOf(line, views) || line.includes("--dry-run");

/** Adds the options with which a script would run the command. */
export function asScripted(line: string): string {
  const options = [
    ...(isOneOf(line, [...views, ...plain, ...audited, ...confirmed]) ? ["-o json"] : []),
    ...(isOneOf(line, [...audited, ...confirmed]) ? ["--operator ann"] : []),
    ...(isOneOf(line, confirmed) ? ["--yes"] : []),
  ];
  return line.replace(/ -- |$/, ` ${options.join(" ")}$&`);
}
