import { type ClassExpressionResult, parseClassExpression } from "../class-expression/parse-class-expression.ts";
import type { HostFacts } from "../hard-classes/host-facts.ts";
import type { Body, Bundle, PolicyFile, PolicyPromise } from "../syntax/ast.ts";
import type { Bindings } from "./bindings.ts";
import { CallCache } from "./call-cache.ts";
import type { ClassScope, ClassTable } from "./class-table.ts";
import { EvaluationBudget, evaluationLimits } from "./evaluation-budget.ts";
import { FindingList } from "./finding-list.ts";
import type { PolicyDirectories } from "./policy-path.ts";
import type { PolicyValue } from "./policy-value.ts";
import type { PolicyWorld } from "./policy-world.ts";
import { ReferenceCache } from "./reference-cache.ts";
import { parseTemplate, type Template } from "./text-template.ts";
import { Uncertainties } from "./uncertainties.ts";
import { parseVariableName, type VariableName } from "./variable-name.ts";
import { VariableTable } from "./variable-table.ts";

export interface EvaluationInit {
  readonly facts: HostFacts;
  readonly world: PolicyWorld;
  readonly classes: ClassTable;
  readonly allowCommands: boolean;
  readonly places: PolicyDirectories;
  readonly mayBePart: boolean;
}

export class EvaluationState {
  /** Whether a function has read the time from {@link facts}. */
  readsClock = false;
  readonly facts: HostFacts;
  readonly world: PolicyWorld;
  allowCommands: boolean;
  readonly places: PolicyDirectories;
  readonly mayBePart: boolean;
  /** Value of `ignore_missing_bundles`, set after all files are loaded. */
  ignoresMissingBundles = false;
  readonly classes: ClassTable;
  readonly variables = new VariableTable();
  findings = new FindingList();
  budget = new EvaluationBudget();
  /** Bundles by qualified name. The first definition wins, and `checkFiles` reports duplicates. */
  readonly bundles = new Map<string, Bundle>();
  /** Bodies, keyed by `type namespace:name`. */
  readonly bodies = new Map<string, Body>();
  readonly defaultBodies: Body[] = [];
  readonly uncertainties = new Uncertainties();
  /** Matchers for `abortclasses` and `abortbundleclasses`. Undefined until the bundle sequence starts. */
  aborts: Readonly<Record<"run" | "bundle", (name: string) => string | undefined>> | undefined;
  /** Whether cf-agent would have aborted the run by this point. */
  isAborted = false;
  readonly calls: CallCache;
  readonly preEvaluated = new Set<Bundle>();
  readonly references = new ReferenceCache();
  readonly #literalBodies = new Map<Body, boolean>();
  readonly #templates = new Map<string, Template>();
  readonly #names = new Map<string, VariableName>();
  readonly #expressions = new Map<string, ClassExpressionResult>();
  readonly #speculativeBudget = new EvaluationBudget(evaluationLimits.speculativeSteps);

  constructor({ facts, world, classes, allowCommands, places, mayBePart }: EvaluationInit) {
    this.facts = new Proxy(facts, {
      get: (target, name: keyof HostFacts) => {
        this.readsClock ||= name === "epochSeconds" || name === "localTime" || name === "gmtTime";
        return target[name];
      },
    });
    this.world = world;
    this.classes = classes;
    this.allowCommands = allowCommands;
    this.places = places;
    this.mayBePart = mayBePart;
    this.calls = new CallCache(allowCommands);
  }

  /** Evaluates policy that applies only to other hosts, without diagnostics or commands and on a separate budget. */
  speculate(run: () => void): void {
    const { findings, budget, allowCommands } = this;
    Object.assign(this, { findings: new FindingList(), budget: this.#speculativeBudget, allowCommands: false });
    try {
      if (!this.budget.exhausted) run();
    } finally {
      Object.assign(this, { findings, budget, allowCommands });
    }
  }

  addFile(file: PolicyFile, isEntry: boolean): void {
    for (const block of file.blocks) {
      if (block.kind === "bundle") this.#addBundle(block, isEntry);
      if (block.kind === "body") {
        const key = `${block.bodyType.text} ${block.namespace}:${block.name.text}`;
        if (!this.bodies.has(key)) this.bodies.set(key, block);
        if (block.namespace === "bodydefault") this.defaultBodies.push(block);
      }
    }
  }

  /** Registers a bundle. `__main__` is registered as `main` in the entry file and ignored in included files. */
  #addBundle(bundle: Bundle, isEntry: boolean): void {
    if (bundle.name.text === "__main__" && !isEntry) return;
    const name = bundle.name.text === "__main__" ? "main" : bundle.name.text;
    const key = `${bundle.namespace}:${name}`;
    if (!this.bundles.has(key)) this.bundles.set(key, bundle);
  }

  readonly template = (text: string): Template => {
    let template = this.#templates.get(text);
    if (template === undefined) {
      template = parseTemplate(text);
      if (this.#templates.size < cachedMax) this.#templates.set(text, template);
    }
    return template;
  };

  variableName(text: string): VariableName {
    let name = this.#names.get(text);
    if (name === undefined) {
      name = parseVariableName(text);
      if (this.#names.size < cachedMax) this.#names.set(text, name);
    }
    return name;
  }

  /** Whether a body evaluates identically wherever it is used, because it has no variables and no `inherit_from`. */
  isLiteral(body: Body): boolean {
    let isLiteral = this.#literalBodies.get(body);
    if (isLiteral === undefined) {
      isLiteral = body.attributes.every(
        ({ name, value }) => name.text !== "inherit_from" && this.references.ofValue(value, this.template).length === 0,
      );
      this.#literalBodies.set(body, isLiteral);
    }
    return isLiteral;
  }

  expression(text: string): ClassExpressionResult {
    let parsed = this.#expressions.get(text);
    if (parsed === undefined) {
      parsed = parseClassExpression(text);
      if (this.#expressions.size < cachedMax) this.#expressions.set(text, parsed);
    }
    return parsed;
  }
}

/** Entries per parse cache, enough for every literal of a large policy. Further strings are parsed on each use. */
const cachedMax = 20_000;

/** Qualifies `name` with `namespace` unless it is already qualified. CFEngine never falls back to another namespace. */
export function qualifiedName(name: string, namespace: string): string {
  return name.includes(":") ? name : `${namespace}:${name}`;
}

export interface EvaluationContext {
  readonly state: EvaluationState;
  readonly bundle: Bundle;
  /** Qualified bundle name, such as `default:main`. */
  readonly scope: string;
  readonly classes: ClassScope;
  /** Values of the special variables `$(this.name)` and `$(with)`. */
  readonly specials: Bindings | undefined;
  readonly promise?: PolicyPromise;
  /** Current item of each list being iterated, keyed by the reference name as written. */
  readonly bindings?: Bindings | undefined;
  readonly parameters?: ReadonlyMap<string, PolicyValue>;
  /** Number of the pass, 1 to 3. A reference that is unresolved in the last pass stays unresolved. */
  readonly pass: number;
  /** Treats guards and conditions as true, to discover the promises behind them. @default false */
  readonly unconditional?: boolean;
}

/** As in CFEngine. A promise sees the definitions of later promises in the next pass over its bundle. */
export const passes = 3;
