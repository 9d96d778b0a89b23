/**
 * Has libvirt normalize a definition. libvirt can do that only for a defined object, so the XML is defined under a
 * temporary name, read back and undefined. The temporary domain is never started, and exists for a few milliseconds.
 */
import { randomUUID } from "node:crypto";
import { parseXml, withOriginalIdentity, withTemporaryIdentity } from "@berth/domain-xml";
import type { Connection } from "node-libvirt";
import type { ReadDefinition } from "../hypervisor.ts";
import { isDaemonError, isUnknownFlag } from "./libvirt-failure.ts";
import { defineDomain } from "./older-libvirt.ts";

const temporaryPrefix = "berth-reading-";

/** On other drivers, defining a domain would create a machine that users see, or pay for. */
const definesWithoutSideEffects = /^(?:qemu|test|xen|lxc|ch|bhyve)\b/;

export class DefinitionNormalizer {
  readonly #connection: Connection;
  readonly #usesLibvirt: boolean;
  #cleared: Promise<void> | undefined;

  constructor(deps: { readonly connection: Connection; readonly uri: string }) {
    this.#connection = deps.connection;
    this.#usesLibvirt = definesWithoutSideEffects.test(deps.uri);
  }

  async read(xml: string): Promise<ReadDefinition> {
    const parse = parseXml(xml);
    if (!this.#usesLibvirt || !parse.ok) return { xml };
    this.#cleared ??= this.#clear();
    await this.#cleared;
    const uuid = randomUUID();
    const as = { uuid, name: `${temporaryPrefix}${uuid.slice(0, 8)}` };
    const text = withTemporaryIdentity(parse.root, as);
    try {
      const read = parse.root.name === "network" ? await this.#readNetwork(text) : await this.#readDomain(text);
      return { xml: withOriginalIdentity(read, as, parse.root) };
    } catch (error) {
      if (!isDaemonError(error)) throw error;
      return {
        refused: error.message.replaceAll(as.name, parse.root.name === "network" ? "the network" : "the guest"),
      };
    }
  }

  async #readDomain(xml: string): Promise<string> {
    const { domains } = this.#connection;
    const domain = await defineDomain(this.#connection, xml);
    try {
      return await domains.xml(domain, { inactive: true, secure: true });
    } finally {
      await this.#undefine(domain);
    }
  }

  async #undefine(domain: Parameters<Connection["domains"]["undefine"]>[0]): Promise<void> {
    const { domains } = this.#connection;
    for (const flags of [{ keepNvram: true, keepTpm: true }, { keepNvram: true }]) {
      try {
        return await domains.undefine(domain, flags);
      } catch (error) {
        if (!isUnknownFlag(error)) throw error;
      }
    }
    await domains.undefine(domain);
  }

  async #readNetwork(xml: string): Promise<string> {
    const { networks } = this.#connection;
    const network = await networks.define(xml);
    try {
      return await networks.xml(network, { inactive: true }).catch((error: unknown) => {
        if (!isUnknownFlag(error)) throw error;
        return networks.xml(network);
      });
    } finally {
      await networks.undefine(network);
    }
  }

  /** Removes temporary definitions that a killed convergence run left behind. */
  async #clear(): Promise<void> {
    const { domains, networks } = this.#connection;
    const [inactiveDomains, inactiveNetworks] = await Promise.all([
      domains.list({ inactive: true }),
      networks.list({ inactive: true }),
    ]);
    for (const domain of inactiveDomains) if (domain.name.startsWith(temporaryPrefix)) await this.#undefine(domain);
    for (const network of inactiveNetworks)
      if (network.name.startsWith(temporaryPrefix)) await networks.undefine(network);
  }
}
