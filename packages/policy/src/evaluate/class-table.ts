import { guestTypes, isCloudType } from "@berth/model";

/**
 * The classes that hold. Hard classes hold everywhere; a class that policy defines belongs to a namespace (`scope =>
 * "namespace"`, or any class of a common bundle) or to one run of a bundle and ends with it.
 */
export class ClassTable {
  readonly #hard: Set<string>;
  /** Namespace classes, `name` in the default namespace and `namespace:name` elsewhere. */
  readonly #soft = new Map<string, readonly string[]>();
  #folded: Map<string, string> | undefined;
  #asksHypervisors = false;

  constructor(hard: Iterable<string>) {
    this.#hard = new Set(hard);
  }

  /** @param scope the classes of the running bundle and of those it inherits from */
  isSet(name: string, namespace: string, scope: ClassScope): boolean {
    const holds = this.#isSet(name, namespace, scope);
    if (!holds && hypervisorClass.test(name)) this.#asksHypervisors = true;
    return holds;
  }

  /** Whether a class was asked for and not found that only the hypervisors can decide. */
  get asksHypervisors(): boolean {
    return this.#asksHypervisors;
  }

  #isSet(name: string, namespace: string, scope: ClassScope): boolean {
    const colon = name.indexOf(":");
    if (colon >= 0) {
      const qualifier = name.slice(0, colon);
      const local = name.slice(colon + 1);
      if (qualifier === namespace && scope.has(local)) return true;
      return qualifier === "default" ? this.#hard.has(local) || this.#soft.has(local) : this.#soft.has(name);
    }
    // As observed: so JSON's `true` serves as a condition.
    if (name === "true" || this.#hard.has(name) || scope.has(name)) return true;
    return this.#soft.has(namespace === "default" ? name : `${namespace}:${name}`);
  }

  /** @param tags what `meta` says of the class. @default none */
  define(name: string, namespace: string, tags: readonly string[] = []): void {
    this.#soft.set(keyOf(name, namespace), tags);
  }

  /** Takes a class away that was defined; hard classes stay. */
  cancel(name: string, namespace: string): void {
    this.#soft.delete(keyOf(name, namespace));
  }

  /** What `meta` says of a class; `undefined` where it does not hold. */
  tagsOf(name: string, namespace: string, scope: ClassScope): readonly string[] | undefined {
    if (this.#hard.has(name)) return hardTags;
    return scope.tagsOf(name) ?? this.#soft.get(keyOf(name, namespace));
  }

  /** Everything that holds outside bundles. */
  all(): ReadonlySet<string> {
    return new Set([...this.#hard, ...this.#soft.keys()]);
  }

  /** The hard class that differs from `name` only by case, where `name` itself is not set. */
  spelledOtherwise(name: string): string | undefined {
    if (this.#hard.has(name) || this.#soft.has(name)) return undefined;
    this.#folded ??= new Map([...this.#hard].map((hard) => [hard.toLowerCase(), hard]));
    return this.#folded.get(name.toLowerCase());
  }

  /** Whether a class is given by the host or the configuration and not by the policy. */
  isHard(name: string): boolean {
    return this.#hard.has(name);
  }
}

const hostTypes = guestTypes.filter((type) => !isCloudType(type));
const hypervisorClass = new RegExp(`^(?:default:)?(?:libvirt_|hypervisor_|(?:${hostTypes.join("|")})_host$)`);

const hardTags: readonly string[] = ["source=agent", "hardclass"];

function keyOf(name: string, namespace: string): string {
  return namespace === "default" || name.includes(":") ? name.replace(/^default:/, "") : `${namespace}:${name}`;
}

/** The classes of one run of a bundle. */
export class ClassScope {
  readonly #own = new Map<string, readonly string[]>();
  readonly #inherited: ClassScope | undefined;

  constructor(inherited?: ClassScope) {
    this.#inherited = inherited;
  }

  has(name: string): boolean {
    return this.#own.has(name) || (this.#inherited?.has(name) ?? false);
  }

  add(name: string, tags: readonly string[] = []): void {
    this.#own.set(name, tags);
  }

  cancel(name: string): void {
    this.#own.delete(name);
  }

  tagsOf(name: string): readonly string[] | undefined {
    return this.#own.get(name) ?? this.#inherited?.tagsOf(name);
  }

  names(): readonly string[] {
    return [...(this.#inherited?.names() ?? []), ...this.#own.keys()];
  }
}
