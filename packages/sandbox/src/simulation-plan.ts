export interface SimulationPlan {
  /** Path of the `berth` command, which runs the daemons and the guardian. */
  readonly launcher: string;
  readonly hosts: readonly string[];
  readonly profile: string;
  readonly policy: string;
  /** Directory for the logs and for everything that survives a power cut. */
  readonly folder: string;
  /** tmpfs directory for the sockets and the dead-man's files. */
  readonly runFolder: string;
  readonly startMs: number;
  /** Whether the profile's variant for slow watchdog devices is used. @default false */
  readonly watchdog?: boolean;
  /** Whether each host has the network `default`, which `berth new` uses. @default false */
  readonly defaultNetwork?: boolean;
}

export interface HostPaths {
  readonly directory: string;
  readonly stateDir: string;
  readonly stateFile: string;
  readonly configFile: string;
  readonly policyFile: string;
  readonly runDir: string;
  readonly socketPath: string;
  /** Path of the simulated watchdog device. */
  readonly watchdog: string;
}

export function hostPaths(plan: SimulationPlan, host: string): HostPaths {
  const directory = `${plan.folder}/${host}`;
  const runDir = `${plan.runFolder}/${host}`;
  return {
    directory,
    stateDir: `${directory}/state`,
    stateFile: `${directory}/state/embedded.json`,
    configFile: `${directory}/config.yaml`,
    policyFile: `${directory}/policy.cf`,
    runDir,
    socketPath: `${runDir}/agent.sock`,
    watchdog: `${runDir}/watchdog`,
  };
}

export function hostNames(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `h${index + 1}`);
}

export function guestsPolicy(count: number): string {
  const names = Array.from({ length: count }, (_, index) => `"web${index + 1}"`).join(", ");
  return `# The guests of this simulation. Each may run on any host, and Berth has it run on one and only one.
body common control
{
  bundlesequence => { "simulation" };
}

bundle agent simulation
{
vars:
  "guest" slist => { ${names} };

guest_environments:
  "$(guest)"
    environment_resources => small_guest("$(this.promiser)"),
    environment_type      => "test",
    environment_host      => "any",
    environment_state     => "create";
}

body environment_resources small_guest(name)
{
  env_spec => "<domain type='test'>
  <name>$(name)</name>
  <memory unit='MiB'>256</memory>
  <vcpu>1</vcpu>
  <os><type arch='x86_64'>hvm</type></os>
</domain>";
}
`;
}
