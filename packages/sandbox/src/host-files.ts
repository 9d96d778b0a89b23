import { mkdirSync, writeFileSync } from "node:fs";
import { profiles } from "@berth/claims";
import { addDefaultNetwork, embeddedOptionsPath, StateStore } from "@berth/drivers/embedded/index";
import { makeFleet } from "@berth/fleet/membership/make-fleet";
import { SandboxError } from "./sandbox-error.ts";
import type { SimulatedNetwork } from "./simulated-network.ts";
import { hostPaths, type SimulationPlan } from "./simulation-plan.ts";

/** @throws SandboxError USAGE, and the errors of `makeFleet` */
export async function writeHostFiles(plan: SimulationPlan, network: SimulatedNetwork): Promise<void> {
  const profile = profileOf(plan);
  for (const host of plan.hosts) {
    const paths = hostPaths(plan, host);
    mkdirSync(paths.stateDir, { recursive: true, mode: 0o700 });
    writeFileSync(embeddedOptionsPath(paths.stateFile), JSON.stringify({ startMs: plan.startMs, journal: true }));
    if (plan.defaultNetwork === true) await addDefaultNetwork(new StateStore(paths.stateFile));
    writeFileSync(paths.policyFile, plan.policy);
    writeFileSync(paths.configFile, hostConfig(plan, host, network));
  }
  await makeFleet(
    plan.hosts.map((host) => {
      const address = network.listenAddress(host);
      return { host, stateDir: hostPaths(plan, host).stateDir, listen: [address], advertise: [address] };
    }),
    { fleet: "simulation", profile },
  );
}

/** @throws SandboxError USAGE */
export function profileOf({ profile, watchdog = false }: Pick<SimulationPlan, "profile" | "watchdog">) {
  const name = watchdog ? `${profile.replace("-guarded", "")}-watchdog` : profile;
  const found = Object.values(profiles).find((candidate) => candidate.name === name);
  if (found !== undefined) return found;
  throw new SandboxError("USAGE", `there is no profile ${name}`, {
    remedy: "--watchdog requires --profile lan.",
  });
}

/** Returns a host's configuration as JSON, which is valid YAML and avoids quoting problems. */
function hostConfig(plan: SimulationPlan, host: string, network: SimulatedNetwork): string {
  const paths = hostPaths(plan, host);
  const others = plan.hosts.filter((other) => other !== host);
  const config = {
    // Agents stop only when the whole simulation does, so no grace period is needed.
    restart_grace: 0,
    embedded: true,
    state_dir: paths.stateDir,
    run_dir: paths.runDir,
    policy: paths.policyFile,
    // Lets policy name a simulated host, since all of them share the machine's host name.
    classes: [host],
    peer_addresses: Object.fromEntries(others.map((to) => [to, [network.dialAddress({ from: host, to })]])),
    // Discovery would give a host the real addresses of its peers, and it would then connect past a cut link.
    mdns: false,
    moves: { port: network.migrationPort(host) },
    http_listen: network.pageAddress(host),
    watchdog: paths.watchdog,
    pass_period: 5,
    shutdown_timeout: 2,
  };
  return `${JSON.stringify(config, undefined, 2)}\n`;
}
