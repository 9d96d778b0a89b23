/** The guests whose data is modeled, and which of them a name stands for on each host. */
import { type FleetSpec, identityName } from "../world/fleet-spec.ts";
import { uuidOf } from "../world/guest-uuid.ts";
import { GuestData, guestOfPath } from "./guest-data.ts";
import { PortError } from "./port-error.ts";

export class ModeledGuests {
  readonly all: readonly GuestData[];
  /** The guest that each name has at first. */
  readonly first = new Map<string, GuestData>();
  /** The guests of the fleet's succession, and the names that pass between them. */
  readonly successive: readonly GuestData[];
  readonly reusedNames: readonly string[];
  readonly #spec: FleetSpec;
  readonly #byUuid: ReadonlyMap<string, GuestData>;
  /** By node and reused name: the guest of the host's domain, or of its last one. */
  readonly #domains = new Map<string, GuestData>();

  constructor(spec: FleetSpec, onDefined: (node: number, guest: string) => void) {
    const { names = [], guests = [] } = spec.succession ?? {};
    this.#spec = spec;
    this.successive = guests.map((data, index) => new GuestData(identityName(spec, index), data, onDefined));
    this.reusedNames = names.map((index) => spec.guests[index]?.name ?? "");
    for (const { name, data, twinOf } of spec.guests) {
      const original = this.isReused(name) ? this.successive[0] : this.first.get(spec.guests[twinOf ?? -1]?.name ?? "");
      if (data !== undefined) this.first.set(name, original ?? new GuestData(name, data, onDefined));
    }
    this.all = [...new Set([...this.first.values(), ...this.successive])];
    this.#byUuid = new Map(this.all.map((data) => [uuidOf(data.name), data]));
  }

  get names(): readonly string[] {
    return [...this.first.keys()];
  }

  has(name: string): boolean {
    return this.first.has(name);
  }

  isReused(name: string): boolean {
    return this.reusedNames.includes(name);
  }

  on(node: number, name: string): GuestData | undefined {
    return (this.isReused(name) && this.#domains.get(`${node} ${name}`)) || this.first.get(name);
  }

  withUuid(uuid: string): GuestData | undefined {
    return this.#byUuid.get(uuid);
  }

  withImage(path: string): GuestData | undefined {
    return this.withUuid(uuidOf(guestOfPath(path)));
  }

  /** What a promise with this UUID states of its guest. Under its first name, the first guest may have no tag. */
  statement(name: string, uuid: string): "tag" | "uuid" | "disk" {
    if (!this.isReused(name)) return "uuid";
    return this.withUuid(uuid)?.name === name ? (this.#spec.succession?.firstStates ?? "tag") : "tag";
  }

  /** Returns the host's domains that keep libvirt from defining this guest under a reused name. */
  conflicts(node: number, name: string, data: GuestData): readonly string[] {
    return this.reusedNames.filter((other) => {
      const defined = this.on(node, other);
      return defined?.on(node).definitions.has(other) === true && (other === name) !== (defined === data);
    });
  }

  /** Precedes the definition of a guest. @throws PortError if another domain has its name or its UUID */
  claimDomain(node: number, name: string, data: GuestData): void {
    if (!this.isReused(name)) return;
    const [conflict] = this.conflicts(node, name, data);
    if (conflict !== undefined) throw new PortError(`the domain ${conflict} has the same name or UUID`);
    this.#domains.set(`${node} ${name}`, data);
  }

  undefine(node: number, name: string): void {
    this.on(node, name)?.on(node).definitions.delete(name);
  }
}
