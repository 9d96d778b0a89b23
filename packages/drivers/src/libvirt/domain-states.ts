/** Reads all domain states in one call if the libvirt driver has bulk statistics, otherwise from filtered lists. */

import { isDoctorDomain } from "@berth/model";
import type { Connection, Domain, DomainStats } from "node-libvirt";
import { isLibvirtCode } from "./libvirt-failure.ts";

export type DomainWithState = Pick<DomainStats, "domain" | "state">;

/** Connections whose driver lacks bulk statistics. Only the QEMU and test drivers have them. */
const withoutStatistics = new WeakSet<Connection>();

/** Requests no vCPU or balloon statistics: libvirt would ask each QEMU, and one hung QEMU would block the call. */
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

const listedStates = ["running", "paused", "shutoff"] as const;

/** The lists are not an atomic snapshot, so a domain that is in none or in two of them is queried individually. */
async function statesFromLists({ domains }: Connection): Promise<readonly DomainWithState[]> {
  const [all, ...lists] = await Promise.all([
    domains.list(),
    ...listedStates.map((state) => domains.list({ [state]: true })),
  ]);
  const members = lists.map((list) => new Set(list.map(({ uuid }) => uuid)));
  const found = await Promise.all(
    all.map(async (domain): Promise<readonly DomainWithState[]> => {
      const states = listedStates.filter((_, index) => members[index]?.has(domain.uuid));
      const [state] = states;
      if (state !== undefined && states.length === 1) return [{ domain, state: { state, reason: "unknown" } }];
      return queryState({ domains }, domain);
    }),
  );
  return found.flat();
}

async function queryState(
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

/** Locks only these domains, and omits those that no longer exist. Needs a driver with bulk statistics. */
export async function readStatesOf(
  { domains }: Connection,
  named: readonly Pick<Domain, "name" | "uuid">[],
): Promise<readonly DomainWithState[]> {
  const handles = named.map(({ name, uuid }) => ({ name, uuid, id: -1 }));
  // libvirt takes an empty list for all domains.
  return handles.length === 0 ? [] : domains.stats(handles, { state: true });
}
