/** The driver's cache can miss external changes, so a definition is read again before it is overwritten. */

import type { Hypervisor, XmlResults } from "@berth/drivers/hypervisor";
import type { EnvironmentPromise, Observation } from "@berth/model";
import { statedText } from "@berth/planner";
import type { AppliedDefinitions } from "./applied-definitions.ts";

export interface DefinitionSources {
  readonly hypervisor: Hypervisor;
  readonly applied: AppliedDefinitions;
  readonly promises: readonly EnvironmentPromise[];
  readonly observation: Observation;
}

export interface CurrentDefinitions extends XmlResults {
  readonly changing: ReadonlySet<string>;
}

/** @throws AgentError if the hypervisor connection is lost */
export async function readDefinitions(
  { hypervisor, applied, promises, observation }: DefinitionSources,
  kind: EnvironmentPromise["kind"],
  names: readonly string[],
): Promise<CurrentDefinitions> {
  const read: Hypervisor["domainXml"] = (...request) =>
    kind === "guest" ? hypervisor.domainXml(...request) : hypervisor.networkXml(...request);
  const seen = kind === "guest" ? observation.domains : observation.networks;
  const uuids = new Map(seen.map(({ name, uuid }) => [name, uuid]));
  const requested = new Set(names);
  const compared = promises.filter((promise) => promise.kind === kind && requested.has(promise.name));
  const [cached] = await Promise.all([read(names, "inactive"), readAhead(applied, compared, uuids)]);
  const changing = new Set(
    compared.flatMap((promise) => {
      const [uuid, text] = [uuids.get(promise.name), cached.texts.get(promise.name)];
      if (uuid === undefined || text === undefined) return [];
      return applied.isInForce(uuid, statedText(promise), text) ? [] : [promise.name];
    }),
  );
  return { ...(changing.size === 0 ? cached : await read(names, "inactive", { fresh: changing })), changing };
}

/** Files read per turn of the event loop; few enough that the hypervisor never runs out of requests. */
const filesPerTurn = 4;

async function readAhead(
  applied: AppliedDefinitions,
  promises: readonly EnvironmentPromise[],
  uuids: ReadonlyMap<string, string>,
): Promise<void> {
  let files = 0;
  for (const promise of promises) {
    const uuid = uuids.get(promise.name);
    if (uuid === undefined || !applied.readAhead(uuid, statedText(promise))) continue;
    if (++files % filesPerTurn === 0) await new Promise(setImmediate);
  }
}
