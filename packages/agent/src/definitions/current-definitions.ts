/**
 * Definitions for the next start. A hypervisor may keep their texts between two looks, and others may have changed one without a sign: that is
 * found out later. But where something is to be changed the text is read anew, or what others did meanwhile would be written over.
 */

import type { Hypervisor, XmlAnswers } from "@berth/drivers/hypervisor";
import type { EnvironmentPromise, Observation } from "@berth/model";
import { statedText } from "@berth/planner";
import type { AppliedDefinitions } from "./applied-definitions.ts";

/** Where to look. */
export interface DefinitionPlaces {
  readonly hypervisor: Hypervisor;
  readonly applied: AppliedDefinitions;
  readonly promises: readonly EnvironmentPromise[];
  readonly observation: Observation;
}

/** What was read, and what of it is to be changed. */
export interface CurrentDefinitions extends XmlAnswers {
  readonly changing: ReadonlySet<string>;
}

/** @throws AgentError where the hypervisor is lost */
export async function readDefinitions(
  { hypervisor, applied, promises, observation }: DefinitionPlaces,
  kind: EnvironmentPromise["kind"],
  names: readonly string[],
): Promise<CurrentDefinitions> {
  const read: Hypervisor["domainXml"] = (...request) =>
    kind === "guest" ? hypervisor.domainXml(...request) : hypervisor.networkXml(...request);
  const kept = await read(names, "inactive");
  const seen = kind === "guest" ? observation.domains : observation.networks;
  const uuids = new Map(seen.map(({ name, uuid }) => [name, uuid]));
  const changing = new Set(
    promises.flatMap((promise) => {
      const [uuid, text] = [uuids.get(promise.name), kept.texts.get(promise.name)];
      if (promise.kind !== kind || uuid === undefined || text === undefined) return [];
      return applied.isInForce(uuid, statedText(promise), text) ? [] : [promise.name];
    }),
  );
  return { ...(changing.size === 0 ? kept : await read(names, "inactive", { fresh: changing })), changing };
}
