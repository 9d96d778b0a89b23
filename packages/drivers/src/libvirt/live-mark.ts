import type { Connection, Domain } from "node-libvirt";

/** A note in a domain's live definition. It outlasts the agent and libvirtd, and ends with the guest's process. */
export class LiveMark {
  readonly #libvirt: Connection;
  readonly #domain: Domain;
  readonly #name: string;
  readonly #uri: string;

  constructor(libvirt: Connection, domain: Domain, name: string) {
    this.#libvirt = libvirt;
    this.#domain = domain;
    this.#name = name;
    this.#uri = `urn:berth:${name}:1`;
  }

  async isSet(): Promise<boolean> {
    const { domains } = this.#libvirt;
    return (await domains.isActive(this.#domain)) && (await domains.xml(this.#domain)).includes(this.#uri);
  }

  set(isSet: boolean): Promise<void> {
    const xml = isSet ? "<mark/>" : null;
    return this.#libvirt.domains.setMetadata(this.#domain, "element", xml, this.#name, this.#uri, { live: true });
  }
}
