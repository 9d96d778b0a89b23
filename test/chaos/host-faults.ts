import { nowMs } from "../support/fleet/recorder.ts";
import { boot, controlOf } from "./control-guests.ts";
import { type Durations, type Fault, type FaultContext, noCleanup, type Undo, undoable } from "./fault.ts";
import { recoveryMs } from "./profiles.ts";

export function hostFaults(durations: Durations): readonly Fault[] {
  return [
    ...powerFaults(durations),
    ...agentFaults(durations),
    ...deadManFaults(durations),
    ...libvirtFaults(durations),
  ];
}

function powerFaults({ long }: Durations): readonly Fault[] {
  return [
    {
      name: "power cut",
      weight: 4,
      touches: "power",
      lasts: [500, 2 * long],
      begin: async ({ host, note }) => {
        await host.powerCut();
        note(`${host.name} has no power`);
      },
      end: ({ host }) => boot(host),
    },
    {
      name: "disk of the voter lost",
      weight: 1,
      touches: "power",
      lasts: [500, long],
      begin: async ({ host }) => {
        await host.powerCut();
        host.wipeVoter();
      },
      end: ({ host }) => boot(host),
    },
  ];
}

function agentFaults({ any }: Durations): readonly Fault[] {
  return [
    {
      name: "agent killed, started again",
      isCrash: true,
      weight: 3,
      touches: "agent",
      lasts: [0, 300],
      begin: ({ host }) => host.daemon("agent").kill(),
      end: ({ host }) => host.start("agent"),
    },
    {
      name: "agent killed, away",
      isCrash: true,
      weight: 2,
      touches: "agent",
      lasts: any,
      begin: ({ host }) => host.daemon("agent").kill(),
      end: ({ host }) => host.start("agent"),
    },
    {
      name: "all agents crash",
      isCrash: true,
      weight: 2,
      touches: "agent",
      lasts: any,
      begin: async ({ fleet }) => void (await Promise.all(fleet.hosts.map((host) => host.daemon("agent").kill()))),
      end: async ({ fleet, choice }) => {
        await Promise.all(
          fleet.hosts.map((host) => fleet.pass(choice.between(...any)).then(() => host.start("agent"))),
        );
      },
    },
    {
      name: "agent in a crash loop",
      isCrash: true,
      weight: 2,
      touches: "agent",
      lasts: [0, 0],
      begin: async ({ fleet, host, choice }) => {
        const livesMs = Array.from({ length: Math.floor(choice.between(4, 16)) }, () => choice.between(50, 2_000));
        for (const lifeMs of livesMs) {
          await host.daemon("agent").kill();
          await host.start("agent");
          await fleet.pass(lifeMs);
        }
      },
      end: noCleanup,
    },
    {
      name: "agent restarted",
      weight: 2,
      touches: "agent",
      lasts: [0, 0],
      begin: ({ host, restartAgent }) => restartAgent(host),
      end: noCleanup,
    },
    {
      name: "agent stopped",
      weight: 3,
      touches: "agent",
      lasts: any,
      begin: async ({ host }) => host.daemon("agent").signal("SIGSTOP"),
      end: async ({ host }) => host.daemon("agent").signal("SIGCONT"),
    },
    {
      name: "agent stopped for a minute",
      weight: 1,
      touches: "agent",
      lasts: [60_000, 60_000],
      begin: async ({ host }) => host.daemon("agent").signal("SIGSTOP"),
      end: async ({ host }) => host.daemon("agent").signal("SIGCONT"),
    },
    {
      name: "all agents restarted in turn",
      weight: 1,
      touches: "agent",
      lasts: [0, 0],
      begin: async ({ fleet: f, restartAgent }) => {
        const names = f.hosts.map(({ name }) => name);
        for (const host of f.hosts) {
          await restartAgent(host);
          await f.until(`${host.name} is back`, () => host.isReady(names), {
            withinMs: recoveryMs(f.profile),
            sinceMs: nowMs(),
            everyMs: 100,
          });
        }
      },
      end: noCleanup,
    },
  ];
}

function deadManFaults({ any }: Durations): readonly Fault[] {
  return [
    {
      name: "dead-man stopped",
      weight: 2,
      touches: "dead-man",
      lasts: any,
      begin: async ({ host }) => host.daemon("dead-man").signal("SIGSTOP"),
      // The watchdog device may have reset the host meanwhile.
      end: async ({ host }) => host.runningDaemon("dead-man")?.signal("SIGCONT"),
    },
    {
      name: "dead-man killed, started again",
      weight: 1,
      touches: "dead-man",
      lasts: [100, 1_000],
      begin: ({ host }) => host.daemon("dead-man").kill(),
      end: ({ host }) => host.start("dead-man"),
    },
  ];
}

function libvirtFaults({ any, short }: Durations): readonly Fault[] {
  return [
    {
      name: "libvirtd stopped",
      weight: 2,
      touches: "libvirtd",
      lasts: any,
      begin: ({ host }) => host.libvirtd.stopDaemon("SIGTERM"),
      end: ({ host }) => host.libvirtd.startDaemon(),
    },
    {
      name: "libvirtd frozen",
      weight: 1,
      touches: "libvirtd",
      lasts: short,
      begin: ({ host }) => host.libvirtd.stopDaemon("SIGSTOP"),
      end: ({ host }) => host.libvirtd.stopDaemon("SIGCONT"),
    },
    undoable({ name: "QEMU frozen", weight: 2, touches: "qemu", lasts: any }, stopEveryGuest),
  ];
}

/** Uses one shell, so that the guests stop together with the control guest. Guests may start or exit meanwhile. */
async function stopEveryGuest({ host, fleet }: FaultContext): Promise<Undo> {
  const files = [...fleet.guests, controlOf(host.name)].map((guest) => `/run/libvirt/qemu/${guest}.pid`);
  const stop = 'pids=$(grep -hs . "$@"); kill -STOP $pids; echo $pids';
  const { stdout } = await host.libvirtd.run("sh", "-c", stop, "sh", ...files);
  // Continue only the processes stopped here, because the dead-man may have frozen a guest that started later.
  return async () => void (await host.libvirtd.run("sh", "-c", `kill -CONT ${stdout.trim()} || true`));
}
