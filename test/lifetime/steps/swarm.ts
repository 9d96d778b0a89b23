/**
 * Draws the steps of one sequence. It uses only a few random topics, so that their commands meet often, and so that no
 * other command keeps undoing what they build up. This is known as swarm testing.
 */
import type { Random } from "../../support/random.ts";
import type { Model } from "../oracle/model.ts";
import { allSteps, stepKinds } from "./all-steps.ts";
import { applies, commandsOf, isSensible, mustRefuse, type Step, type StepKind } from "./step.ts";

/** How many topics of each sort a sequence gets, besides the basic one. */
const topicCounts = { creation: 2, data: 5, other: 6 };
const [dataShare, restoreShare] = [0.5, 0.09];

export const topicOf = ({ topic, line }: StepKind) => topic ?? line.replace(/ .*/, "");
export const isRestore = (kind: StepKind) => commandsOf(kind).includes("restore");
const sortOf = (kind: StepKind) => (kind.createsGuests ? "creation" : kind.handlesData ? "data" : "other");

export class Swarm {
  readonly topics: readonly string[];
  readonly #random: Random;
  readonly #model: Model;
  readonly #steps: readonly Step[];
  #count = 0;
  #dataCount = 0;
  #lastGuest: string | undefined;

  constructor(random: Random, model: Model) {
    this.#random = random;
    this.#model = model;
    const optional = stepKinds.filter(
      (kind) => !kind.isRecovery && topicOf(kind) !== "basic" && kind.isOffered?.(model) !== false,
    );
    this.topics = Object.entries(topicCounts).flatMap(([sort, count]) => {
      const left = [...new Set(optional.filter((kind) => sortOf(kind) === sort).map(topicOf))];
      return Array.from({ length: count }, () => left.splice(random.below(left.length), 1)).flat();
    });
    this.#steps = allSteps.filter(({ kind }) => kind.isRecovery || ["basic", ...this.topics].includes(topicOf(kind)));
  }

  /** Steps tend to stay with one guest, so that features meet. */
  draw(): Step {
    const random = this.#random;
    const groups = [...Map.groupBy(this.#keepShares(this.#possibleSteps()), ({ kind }) => kind)];
    const steps = random.pick(
      groups.flatMap(([{ weight }, group]) => Array<Step[]>(Math.round(10 * weight)).fill(group)),
    );
    const related = steps.filter(({ values }) => values.guest === this.#lastGuest);
    const step = random.pick(related.length > 0 && random.chance(0.6) ? related : steps);
    this.#lastGuest = step.values.clone ?? step.values.guest ?? this.#lastGuest;
    this.#count++;
    if (step.kind.handlesData) this.#dataCount++;
    return step;
  }

  /** One step in ten ignores whether it makes sense, and may be one that Berth must refuse. */
  #possibleSteps(): Step[] {
    const model = this.#model;
    const possible = this.#steps.filter((step) => applies(step, model));
    const sensible = possible.filter((step) => isSensible(step, model) && !mustRefuse(step, model));
    return this.#random.chance(0.1) || sensible.length === 0 ? possible : sensible;
  }

  /** Data steps and restores are often impossible, so each gets likelier as it falls behind its share. */
  #keepShares(steps: readonly Step[]): readonly Step[] {
    const wantsData = this.#random.chance(dataShare + 0.1 * (dataShare * this.#count - this.#dataCount));
    const wantsRestore = wantsData && this.#random.chance(0.2 * (restoreShare * this.#count - this.#model.restores));
    const choices = [
      wantsRestore ? steps.filter(({ kind }) => isRestore(kind)) : [],
      steps.filter(({ kind }) => (kind.handlesData === true) === wantsData),
    ];
    return choices.find((each) => each.length > 0) ?? steps;
  }
}
