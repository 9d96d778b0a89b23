/** Only definitions that are new in the policy are sent to the hypervisor, to learn how it normalizes them. */
import { parseXml, withGeneratedValues, withGuestIdentity, withStopOnError, writeXml } from "@berth/domain-xml";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import type { EnvironmentPromise, Observation } from "@berth/model";
import {
  type AppliedDefinition,
  type DefinitionRecords,
  type NormalizedDefinition,
  specRoot,
  statedText,
} from "@berth/planner";
import type { AppliedDefinitions } from "./applied-definitions.ts";

export interface KnowledgeRequest {
  readonly hypervisor: Hypervisor;
  readonly applied: AppliedDefinitions;
  readonly promises: readonly EnvironmentPromise[];
  readonly observation: Observation;
  readonly inactive: Readonly<Record<EnvironmentPromise["kind"], ReadonlyMap<string, string>>>;
  readonly identitySeed: string;
  readonly scsiReservations?: boolean | undefined;
  /** False in a dry run, because normalizing a definition briefly changes the hypervisor's state. */
  readonly mayNormalize: boolean;
}

/** `unchanged` lists the guests whose definitions need no further comparison. */
export interface FoundKnowledge {
  readonly domains: DefinitionRecords;
  readonly networks: DefinitionRecords;
  readonly unchanged: ReadonlySet<string>;
}

/** @throws AgentError if the hypervisor connection is lost */
export async function findKnowledge(request: KnowledgeRequest): Promise<FoundKnowledge> {
  const uuids = {
    guest: new Map(request.observation.domains.map(({ name, uuid }) => [name, uuid])),
    network: new Map(request.observation.networks.map(({ name, uuid }) => [name, uuid])),
  };
  const found = { guest: new Found(), network: new Found() };
  const unchangedGuests = new Set<string>();
  const queries: Promise<void>[] = [];
  for (const promise of request.promises) {
    const { kind, name } = promise;
    const [uuid, inactive] = [uuids[kind].get(name), request.inactive[kind].get(name)];
    if (uuid === undefined || inactive === undefined) continue;
    const stated = statedText(promise);
    const unchanged = request.applied.unchanged(uuid, stated, inactive);
    if (unchanged !== undefined) {
      found[kind].applied.set(name, unchanged);
      if (kind === "guest") unchangedGuests.add(name);
      continue;
    }
    const applied = request.applied.get(uuid);
    if (applied !== undefined) found[kind].applied.set(name, applied);
    if (!request.mayNormalize || promise.resources.spec === undefined || applied?.stated === stated) continue;
    const reading = readingOf(request, promise, inactive, applied);
    queries.push(reading.then((read) => void (read !== undefined && found[kind].readings.set(name, read))));
  }
  await Promise.all(queries);
  return { domains: found.guest, networks: found.network, unchanged: unchangedGuests };
}

class Found implements DefinitionRecords {
  readonly applied = new Map<string, AppliedDefinition>();
  readonly readings = new Map<string, NormalizedDefinition>();
}

export async function readingOf(
  {
    hypervisor,
    identitySeed,
    scsiReservations,
  }: Pick<KnowledgeRequest, "hypervisor" | "identitySeed" | "scsiReservations">,
  promise: EnvironmentPromise,
  inactive: string,
  applied: AppliedDefinition | undefined,
): Promise<NormalizedDefinition | undefined> {
  const wanted = specRoot(promise);
  const observed = parseXml(inactive);
  if ("code" in wanted || !observed.ok) return undefined;
  const earlier = applied === undefined ? undefined : parseXml(applied.stated);
  const before = earlier?.ok === true && earlier.root.name === wanted.name ? earlier.root : undefined;
  const chosen = withGeneratedValues(wanted, observed.root, before);
  const named =
    wanted.name === "domain"
      ? withStopOnError(withGuestIdentity(chosen, promise, identitySeed), scsiReservations)
      : chosen;
  const [now, then] = await Promise.all([
    hypervisor.readDefinition(writeXml(named)),
    before === undefined ? undefined : hypervisor.readDefinition(writeXml(withGeneratedValues(before, observed.root))),
  ]);
  if ("refused" in now) return now;
  return { now: now.xml, ...(then !== undefined && "xml" in then && { before: then.xml }) };
}
