/** The build takes these from the agent's table of guest commands. */

declare const commandRights: Readonly<Record<string, "socket" | "root" | "policy">>;

declare const newGuestDefaults: {
  readonly hostClass: string;
  readonly cpus: number;
  readonly memoryMib: number;
  readonly diskMib: number;
  readonly user: string;
};
