/** The events of `--case availability`. Each begins with all guests on h1, and repairs its fault before it returns. */
import { between } from "../support/fleet/fabric.ts";
import type { Fleet } from "../support/fleet/fleet.ts";
import { type FleetHost, launcher } from "../support/fleet/fleet-host.ts";
import { fleetPolicy } from "../support/fleet/fleet-policy.ts";
import { nowMs } from "../support/fleet/recorder.ts";
import type { Loss } from "./availability-cost.ts";

export interface Row {
  readonly name: string;
  readonly title: string;
  /** The most that a movable guest may lose. @default "reboot" */
  readonly movable?: Loss;
  /** The most that a guest with a pinned claim may lose. @default "nothing" */
  readonly pinned?: Loss;
  /** Whether the row needs new hosts, on which the guests run without Berth. @default false */
  readonly adopts?: boolean;
  /** Whether the fault is confined to one network, so that a second one must hide it. @default false */
  readonly cutsNetwork?: boolean;
  run(fleet: Fleet, h1: FleetHost): Promise<unknown>;
}

/** `RestartSec` of the agent's unit. */
const restartMs = 100;

const rows: readonly Row[] = [
  ...[3, 10, 45].map(
    (seconds): Row => ({
      name: `link-${seconds}`,
      title: `Link down ${seconds} s`,
      cutsNetwork: true,
      run: (fleet) => isolateH1(fleet, seconds * 1_000),
    }),
  ),
  ...[3, 8].map(
    (seconds): Row => ({
      name: `switch-${seconds}`,
      title: `Switch away 90 s, last port ${seconds} s late`,
      movable: "pause",
      cutsNetwork: true,
      async run(fleet) {
        await fleet.cut([...between(["h1"], ["h2", "h3"]), ...between(["h2"], ["h3"])]);
        await fleet.pass(90_000);
        await isolateH1(fleet, seconds * 1_000);
      },
    }),
  ),
  {
    name: "agent-killed",
    title: "One agent killed, restarted at once",
    movable: "nothing",
    run: (fleet, h1) => crash(fleet, h1),
  },
  {
    name: "agent-all-killed",
    title: "All agents killed, restarted at once",
    movable: "nothing",
    run: (fleet) => Promise.all(fleet.hosts.map((host) => crash(fleet, host))),
  },
  { name: "agent-throttled", title: "Agent throttled to 5% for 15 s", run: (fleet, h1) => throttle(fleet, h1, 0.05) },
  {
    name: "agent-slow-restart",
    title: "Agent killed, restarting at 10% for 15 s",
    movable: "nothing",
    run: (fleet, h1) => crash(fleet, h1).then(() => throttle(fleet, h1, 0.1)),
  },
  { name: "agent-stopped", title: "Agent without CPU for 8 s", run: (fleet, h1) => stall(fleet, h1, 8_000) },
  {
    name: "agent-crash-loop",
    title: "One agent crash-loops for 30 s",
    movable: "nothing",
    async run(fleet, h1) {
      const endMs = nowMs() + 30_000;
      // Each agent is killed before it can renew the lease.
      while (nowMs() < endMs) await crash(fleet, h1).then(() => fleet.pass(150));
    },
  },
  {
    name: "agent-all-down",
    title: "All agents down for 30 s",
    movable: "nothing",
    run: (fleet) => Promise.all(fleet.hosts.map((host) => crash(fleet, host, 30_000))),
  },
  {
    name: "peer-reboots",
    title: "Third voter down, peer reboots cleanly in 15 s",
    run: (fleet) => loseQuorum(fleet, "shutdown"),
  },
  {
    name: "peer-crashes",
    title: "Third voter down, peer crashes for 15 s",
    run: (fleet) => loseQuorum(fleet, "crash"),
  },
  {
    name: "adoption-late-policy",
    title: "Adoption: policy 15 s late",
    adopts: true,
    async run(fleet, h1) {
      h1.writePolicy(fleetPolicy([]));
      await fleet.startBerth();
      await fleet.calm(fleet.guests);
      await fleet.pass(15_000);
      fleet.setPolicy(fleet.promises);
    },
  },
  {
    name: "adoption-throttled",
    title: "Adoption: agent throttled to 10% for 15 s",
    adopts: true,
    run: (fleet, h1) => fleet.startBerth().then(() => throttle(fleet, h1, 0.1)),
  },
  {
    name: "adoption-late-agent",
    title: "Adoption: agent starts 25 s late",
    adopts: true,
    async run(fleet, h1) {
      const start = (host: FleetHost) => host.start("dead-man").then(() => host.start("agent"));
      await Promise.all(fleet.hosts.filter((host) => host !== h1).map(start));
      await fleet.pass(25_000);
      await start(h1);
    },
  },
  {
    name: "host-dies",
    title: "Host dies for 15 s",
    pinned: "reboot",
    async run(fleet, h1) {
      await h1.powerCut();
      await fleet.pass(15_000);
      await h1.boot();
    },
  },
];

/** Selects rows by their names or the first words of their names, separated by commas. Without a list, selects all. */
export function rowsNamed(list: string | undefined): readonly Row[] {
  if (list === undefined) return rows;
  const chosen = list.split(",").flatMap((word) => {
    const found = rows.filter(({ name }) => `${name}-`.startsWith(`${word}-`));
    if (found.length === 0)
      throw new Error(`--rows has no row "${word}"; use ${rows.map(({ name }) => name).join(", ")}`);
    return found;
  });
  return rows.filter((row) => chosen.includes(row));
}

async function isolateH1(fleet: Fleet, forMs: number): Promise<void> {
  await fleet.fabric.cut(between(["h1"], ["h2", "h3"]));
  await fleet.pass(forMs);
  await fleet.heal();
}

async function crash(fleet: Fleet, host: FleetHost, downMs = restartMs): Promise<void> {
  await host.daemon("agent").kill();
  await fleet.pass(downMs);
  await host.start("agent");
}

async function stall(fleet: Fleet, host: FleetHost, forMs: number): Promise<void> {
  host.daemon("agent").signal("SIGSTOP");
  await fleet.pass(forMs);
  host.daemon("agent").signal("SIGCONT");
}

/** Lets the agent run for `share` of each period, for 15 s. */
async function throttle(fleet: Fleet, host: FleetHost, share: number): Promise<void> {
  const [periodMs, endMs] = [200, nowMs() + 15_000];
  while (nowMs() < endMs) {
    await stall(fleet, host, periodMs * (1 - share));
    await fleet.pass(periodMs * share);
  }
}

async function loseQuorum(fleet: Fleet, cause: "shutdown" | "crash"): Promise<void> {
  const [peer, third] = [fleet.host("h2"), fleet.host("h3")];
  await third.powerCut();
  const isNoticed = async () => (await peer.snapshot()).claims.votersHeard < 3;
  await fleet.until("h2 misses the third voter", isNoticed, { withinMs: 60_000, everyMs: 250 });
  if (cause === "shutdown") {
    // These hosts have no systemd, so the steps of deploy/host-shutdown.sh are repeated here.
    await peer.libvirtd.run("touch", "/run/berth/final-stop");
    await peer.libvirtd.run(launcher, "host-shutdown", "--yes");
    peer.daemon("agent").signal("SIGTERM");
    await peer.daemon("agent").ended;
  }
  await peer.powerCut();
  await fleet.pass(15_000);
  await peer.boot();
  await fleet.calm(fleet.guests);
  if (cause === "shutdown") await peer.libvirtd.run(launcher, "undrain");
  await third.boot();
}
