export interface SimulationPlan {
  readonly hosts: readonly string[];
  readonly profile: string;
  readonly policy: string;
  /** Holds everything that outlives a power cut, and the logs. */
  readonly folder: string;
  /** tmpfs folder of the sockets and of the dead-men's files. */
  readonly runFolder: string;
  /** How long an embedded guest takes to start, ms. */
  readonly startMs: number;
  /** Whether each host has a watchdog device; the profile then is one with time for it. @default false */
  readonly watchdog?: boolean;
  /** Whether each host has the network `default`, which `berth new` uses. @default false */
  readonly defaultNetwork?: boolean;
}

export interface HostPlaces {
  readonly folder: string;
  readonly stateDir: string;
  readonly stateFile: string;
  readonly configFile: string;
  readonly policyFile: string;
  readonly agentLog: string;
  readonly deadManLog: string;
  readonly runDir: string;
  readonly socketPath: string;
  /** The watchdog device, where the simulation has such. */
  readonly watchdog: string;
}

export function placesOf(plan: SimulationPlan, host: string): HostPlaces {
  const directory = `${plan.folder}/${host}`;
  const runDir = `${plan.runFolder}/${host}`;
  return {
    folder: directory,
    stateDir: `${directory}/state`,
    stateFile: `${directory}/state/embedded.json`,
    configFile: `${directory}/config.yaml`,
    policyFile: `${directory}/policy.cf`,
    agentLog: `${directory}/agent.log`,
    deadManLog: `${directory}/dead-man.log`,
    runDir,
    socketPath: `${runDir}/agent.sock`,
    watchdog: `${runDir}/watchdog`,
  };
}

export function hostNames(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `h${index + 1}`);
}

/** The policy that a simulation has where none is given: guests that may run on any host, on one at a time. */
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
