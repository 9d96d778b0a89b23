import { between } from "../support/fleet/fabric.ts";
import type { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { type Durations, type Fault, noCleanup } from "./fault.ts";

export function networkFaults({ long, any }: Durations): readonly Fault[] {
  return [
    {
      name: "partitioned",
      weight: 4,
      touches: "network",
      lasts: any,
      begin: async ({ fleet: f, host }) => void (await f.partition([host.name], othersThan(f, host))),
      end: async ({ fleet: f }) => void (await f.heal()),
    },
    {
      name: "outbound frames dropped",
      weight: 2,
      touches: "network",
      lasts: any,
      begin: async ({ fleet: f, host }) =>
        void (await f.cut(othersThan(f, host).map((to) => ({ from: host.name, to })))),
      end: async ({ fleet: f }) => void (await f.heal()),
    },
    {
      name: "deaf",
      weight: 2,
      touches: "network",
      lasts: any,
      begin: async ({ fleet: f, host }) =>
        void (await f.cut(othersThan(f, host).map((from) => ({ from, to: host.name })))),
      end: async ({ fleet: f }) => void (await f.heal()),
    },
    {
      name: "frames lost",
      weight: 2,
      touches: "network",
      lasts: any,
      begin: async ({ fleet: f, host, choice }) => {
        const share = choice.between(0.05, 0.5);
        await f.cut(between([host.name], othersThan(f, host)).map((cut) => ({ ...cut, share })));
      },
      end: async ({ fleet: f }) => void (await f.heal()),
    },
    {
      name: "total outage",
      weight: 1,
      touches: "network",
      lasts: any,
      begin: async ({ fleet: f }) =>
        void (await f.cut(f.hosts.flatMap((h) => othersThan(f, h).map((to) => ({ from: h.name, to }))))),
      end: async ({ fleet: f }) => void (await f.heal()),
    },
    {
      name: "switch reboots",
      weight: 2,
      touches: "network",
      lasts: [3 * long, 5 * long],
      begin: ({ fleet: f }) => isolate(f, f.hosts),
      end: async ({ fleet: f, choice }) => {
        for (let down = f.hosts; down.length > 0; ) {
          await f.pass(choice.between(0, 2 * long));
          const back = choice.of(down);
          down = down.filter((host) => host !== back);
          await isolate(f, down);
        }
      },
    },
    {
      name: "link flaps",
      weight: 2,
      touches: "network",
      lasts: [0, 0],
      begin: async ({ fleet: f, host, choice }) => {
        const rounds = Math.floor(choice.between(2, 8));
        for (let round = 0; round < rounds; round += 1) {
          await f.partition([host.name], othersThan(f, host));
          await f.pass(choice.between(100, long));
          await f.heal();
          await f.pass(choice.between(50, 1_500));
        }
      },
      end: noCleanup,
    },
  ];
}

async function isolate(fleet: Fleet, hosts: readonly FleetHost[]): Promise<void> {
  const links = fleet.hosts.flatMap((host) => othersThan(fleet, host).map((to) => ({ from: host.name, to })));
  await fleet.fabric.cut(links.filter(({ from, to }) => hosts.some(({ name }) => name === from || name === to)));
}

function othersThan(fleet: Fleet, host: FleetHost): readonly string[] {
  return fleet.hosts.map(({ name }) => name).filter((name) => name !== host.name);
}
