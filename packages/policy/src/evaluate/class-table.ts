import { guestTypes, isCloudType } from "@berth/model";

/**
 * The defined classes. Hard classes are visible everywhere. A soft class belongs either to a namespace (`scope =>
 * "namespace"`, or any class of a common bundle) or to a single bundle run.
 */
export class ClassTable {
  readonly #hard: Set<string>;
  /** Namespace classes, `name` in the default namespace and `namespace:name` elsewhere. */
  readonly #soft = new Map<string, readonly string[]>();
  #folded: Map<string, string> | undefined;
  #asksHypervisors = false;
  #asksMinute = false;

  constructor(hard: Iterable<string>) {
    this.#hard = new Set(hard);
  }

  /** @param scope the classes of the running bundle and of those it inherits from */
  isSet(name: string, namespace: string, scope: ClassScope): boolean {
    const holds = this.#isSet(name, namespace, scope);
    if (!holds && hypervisorClass.test(name)) this.#asksHypervisors = true;
    this.#asksMinute ||= minuteClass.test(name);
    return holds;
  }

  get asksHypervisors(): boolean {
    return this.#asksHypervisors;
  }

  /** Whether a class that changes within the hour was tested or listed. */
  get asksMinute(): boolean {
    return this.#asksMinute;
  }

  #isSet(name: string, namespace: string, scope: ClassScope): boolean {
    const colon = name.indexOf(":");
    if (colon >= 0) {
      const qualifier = name.slice(0, colon);
      const local = name.slice(colon + 1);
      if (qualifier === namespace && scope.has(local)) return true;
      return qualifier === "default" ? this.#hard.has(local) || this.#soft.has(local) : this.#soft.has(name);
    }
    // As observed in CFEngine, the class `true` is always defined, so JSON's `true` works as a condition.
    if (name === "true" || this.#hard.has(name) || scope.has(name)) return true;
    return this.#soft.has(namespace === "default" ? name : `${namespace}:${name}`);
  }

  define(name: string, namespace: string, tags: readonly string[] = []): void {
    this.#soft.set(keyOf(name, namespace), tags);
  }

  cancel(name: string, namespace: string): void {
    this.#soft.delete(keyOf(name, namespace));
  }

  /** Returns the `meta` tags of a class, or `undefined` if the class is not defined. */
  tagsOf(name: string, namespace: string, scope: ClassScope): readonly string[] | undefined {
    this.#asksMinute ||= minuteClass.test(name);
    if (this.#hard.has(name)) return hardTags;
    return scope.tagsOf(name) ?? this.#soft.get(keyOf(name, namespace));
  }

  /** Like {@link all}, for a pattern that affects the result and may match a time class. */
  searched(): ReadonlySet<string> {
    this.#asksMinute = true;
    return this.all();
  }

  all(): ReadonlySet<string> {
    return new Set([...this.#hard, ...this.#soft.keys()]);
  }

  caseVariantOf(name: string): string | undefined {
    if (this.#hard.has(name) || this.#soft.has(name)) return undefined;
    this.#folded ??= new Map([...this.#hard].map((hard) => [hard.toLowerCase(), hard]));
    return this.#folded.get(name.toLowerCase());
  }

  isHard(name: string): boolean {
    return this.#hard.has(name);
  }
}

const hostTypes = guestTypes.filter((type) => !isCloudType(type));
const hypervisorClass = new RegExp(`^(?:default:)?(?:libvirt_|hypervisor_|(?:${hostTypes.join("|")})_host$)`);

/** In some time zones, the hours of GMT begin within a local hour. */
const minuteClass = /^(?:default:)?(?:GMT_|Min\d|(?:Hr\d+_)?Q[1-4]$)/;

const hardTags: readonly string[] = ["source=agent", "hardclass"];

function keyOf(name: string, namespace: string): string {
  return namespace === "default" || name.includes(":") ? name.replace(/^default:/, "") : `${namespace}:${name}`;
}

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
