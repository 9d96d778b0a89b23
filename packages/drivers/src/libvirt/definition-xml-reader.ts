import { mayHaveSecrets } from "@berth/domain-xml";
import type { ObservedDomain } from "@berth/model";
import type { Connection, Domain, Network } from "node-libvirt";
import type { XmlOptions, XmlResults, XmlView } from "../hypervisor.ts";
import type { LibvirtChanges } from "./libvirt-changes.ts";
import { isDaemonError, isLibvirtCode, isUnknownFlag } from "./libvirt-failure.ts";
import { fingerprintOf } from "./libvirt-observation.ts";
import type { XmlCache } from "./xml-cache.ts";

export interface LastPoll {
  readonly domains: ReadonlyMap<string, ObservedDomain>;
  readonly domainHandles: ReadonlyMap<string, Domain>;
  readonly networkHandles: ReadonlyMap<string, Network>;
}

export interface DefinitionXmlReaderDependencies {
  readonly reads: Connection;
  readonly changes: LibvirtChanges;
  readonly cache: XmlCache;
  readonly last: () => LastPoll;
  /** Whether libvirt events report definition changes. Without events nothing is cached. */
  readonly receivesEvents: () => boolean;
  readonly whenUnlocked: (domain: string) => Promise<void>;
}

interface XmlSource<Handle> {
  readonly handles: ReadonlyMap<string, Handle>;
  readonly lookUp: (name: string) => Promise<Handle>;
  readonly fingerprint: (name: string) => string;
  readonly read: (handle: Handle) => Promise<string>;
  readonly isRedacted: (handle: Handle) => boolean;
}

interface XmlCollection {
  readonly texts: Map<string, string>;
  readonly refused: Map<string, string>;
  readonly redacted: Set<string>;
}

/** Enough to keep the connection busy. A thousand pending calls would be costly to garbage-collect and delay polls. */
const concurrentReads = 8;

/** Caches XML until it changes. Throws libvirt's own errors. */
export class DefinitionXmlReader {
  readonly #deps: DefinitionXmlReaderDependencies;
  readonly #redacted = new Set<string>();
  #activeReads = 0;

  constructor(deps: DefinitionXmlReaderDependencies) {
    this.#deps = deps;
  }

  ofDomains(names: readonly string[], view: XmlView, options: XmlOptions = {}): Promise<XmlResults> {
    const { last, reads, whenUnlocked } = this.#deps;
    const { domains, domainHandles } = last();
    return this.#collect(names, view, options, {
      handles: domainHandles,
      lookUp: (name) => whenUnlocked(name).then(() => reads.domains.lookupByName(name)),
      fingerprint: (name) => fingerprintOf(domains.get(name)),
      read: (domain) => whenUnlocked(domain.name).then(() => this.#readDomain(domain, view)),
      isRedacted: ({ uuid }) => this.#redacted.has(`${uuid} ${view}`),
    });
  }

  ofNetworks(names: readonly string[], view: XmlView, options: XmlOptions = {}): Promise<XmlResults> {
    const { last, reads } = this.#deps;
    const { networkHandles } = last();
    return this.#collect(names, view, options, {
      handles: networkHandles,
      lookUp: (name) => reads.networks.lookupByName(name),
      // No event reports a change of the live XML's interface count, so every read gets a new fingerprint.
      fingerprint: () => (view === "active" ? String(++this.#activeReads) : ""),
      read: (network) => this.#readNetwork(network, view),
      isRedacted: () => false,
    });
  }

  /**
   * Reads a domain's XML including display passwords and disk cookies, so that a definition derived from it keeps them.
   * libvirt reveals secrets only on a read-write connection. Without one, the XML is returned without secrets, marked
   * as redacted and not cached.
   */
  async #readDomain(domain: Domain, view: XmlView): Promise<string> {
    const { reads, changes, cache } = this.#deps;
    const inactive = view === "inactive";
    const name = `${domain.uuid} ${view}`;
    this.#redacted.delete(name);
    const xml = await reads.domains.xml(domain, { inactive });
    // libvirt finds a domain by its UUID, even under a new name. The lookup fails if the former name is gone.
    if (!xml.includes(`<name>${domain.name}</name>`)) await reads.domains.lookupByName(domain.name);
    if (!mayHaveSecrets(xml)) return xml;
    const executors = await changes.open().catch(() => undefined);
    if (executors !== undefined) return executors.connection.domains.xml(domain, { inactive, secure: true });
    this.#redacted.add(name);
    cache.invalidate(domain.uuid);
    return xml;
  }

  /** The test driver has one definition for both views, and rejects the `inactive` flag. */
  async #readNetwork(network: Network, view: XmlView): Promise<string> {
    const { networks } = this.#deps.reads;
    try {
      return await networks.xml(network, { inactive: view === "inactive" });
    } catch (error) {
      if (view === "active" || !isUnknownFlag(error)) throw error;
      return networks.xml(network);
    }
  }

  /** An error for one name does not affect the others, and a name that libvirt no longer knows is omitted. */
  async #collect<Handle extends { readonly uuid: string }>(
    names: readonly string[],
    view: XmlView,
    { fresh }: XmlOptions,
    source: XmlSource<Handle>,
  ): Promise<XmlResults> {
    const read: XmlCollection = { texts: new Map(), refused: new Map(), redacted: new Set() };
    const missing: string[] = [];
    for (const name of names) {
      const uuid = source.handles.get(name)?.uuid;
      const isFresh = fresh?.has(name) === true;
      const cached = uuid && this.#deps.cache.get(uuid, view, source.fingerprint(name), isFresh);
      if (cached === undefined) missing.push(name);
      else read.texts.set(name, cached);
    }
    const queue = missing.values();
    const worker = async () => {
      for (const name of queue) await this.#readInto(read, name, view, source);
    };
    await Promise.all(missing.slice(0, concurrentReads).map(worker)).finally(() => missing.splice(0));
    return read;
  }

  async #readInto<Handle extends { readonly uuid: string }>(
    { texts, refused, redacted }: XmlCollection,
    name: string,
    view: XmlView,
    source: XmlSource<Handle>,
  ): Promise<void> {
    const { cache, receivesEvents } = this.#deps;
    try {
      const handle = source.handles.get(name) ?? (await source.lookUp(name));
      const read = () => source.read(handle);
      const xml = receivesEvents() ? await cache.read(handle.uuid, view, source.fingerprint(name), read) : await read();
      texts.set(name, xml);
      if (source.isRedacted(handle)) redacted.add(name);
    } catch (error) {
      if (!isDaemonError(error)) throw error;
      if (!isLibvirtCode(error, "VIR_ERR_NO_DOMAIN", "VIR_ERR_NO_NETWORK")) refused.set(name, error.message);
    }
  }
}
