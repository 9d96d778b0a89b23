/** The state of every domain of a connection: in one call where libvirt's driver has bulk statistics, from filtered lists where it has not. */

import { isDoctorDomain } from "@berth/model";
import type { Connection, Domain, DomainStats } from "node-libvirt";
import { isLibvirtCode } from "./libvirt-failure.ts";

export type DomainWithState = Pick<DomainStats, "domain" | "state">;

/** Connections whose driver has refused bulk statistics: only those for QEMU and libvirt's test driver have them. */
const withoutStatistics = new WeakSet<Connection>();

/**
 * Neither processors nor balloons are asked for: for those libvirt asks each guest's QEMU, and one that hangs holds up all the others.
 */
export async function readDomainStates(connection: Connection): Promise<readonly DomainWithState[]> {
  return (await readAllStates(connection)).filter(({ domain }) => !isDoctorDomain(domain.name));
}

async function readAllStates(connection: Connection): Promise<readonly DomainWithState[]> {
  if (!withoutStatistics.has(connection)) {
    try {
      return await connection.domains.allStats({ state: true });
    } catch (error) {
      if (!isLibvirtCode(error, "VIR_ERR_NO_SUPPORT")) throw error;
      withoutStatistics.add(connection);
    }
  }
  return statesFromLists(connection);
}

/** The lists that tell a state by themselves. */
const listed = ["running", "paused", "shutoff"] as const;

/** The lists are not one moment: a domain that is in none of them, or in two, is asked for its own state. */
async function statesFromLists({ domains }: Connection): Promise<readonly DomainWithState[]> {
  const [all, ...lists] = await Promise.all([
    domains.list(),
    ...listed.map((state) => domains.list({ [state]: true })),
  ]);
  const members = lists.map((list) => new Set(list.map(({ uuid }) => uuid)));
  const found = await Promise.all(
    all.map(async (domain): Promise<readonly DomainWithState[]> => {
      const states = listed.filter((_, index) => members[index]?.has(domain.uuid));
      const [state] = states;
      if (state !== undefined && states.length === 1) return [{ domain, state: { state, reason: "unknown" } }];
      return askedState({ domains }, domain);
    }),
  );
  return found.flat();
}

/** Nothing where the domain has vanished meanwhile. */
async function askedState(
  { domains }: Pick<Connection, "domains">,
  domain: Domain,
): Promise<readonly DomainWithState[]> {
  try {
    return [{ domain, state: await domains.state(domain) }];
  } catch (error) {
    if (isLibvirtCode(error, "VIR_ERR_NO_DOMAIN")) return [];
    throw error;
  }
}
