/** Draws, enumerates and shortens sequences of steps. */
import { SeededChoice } from "../chaos/seeded-choice.ts";
import { commands } from "./commands.ts";
import type { GuestKind } from "./guest.ts";
import { operations } from "./operations.ts";

export interface Sequence extends GuestKind {
  readonly steps: readonly string[];
}

/** These strike every guest of a host. A sequence has at most one, so that guests can share a fleet independently. */
export const hostFaults = ["power-cut", "drain", "agent-crash", "libvirtd-restart"];
const handovers = ["migrate", "release", "destroy", "save", "stop"];
const whileOff = ["start", "start-elsewhere", "rename", "rename-in-policy"];
/** These are still in progress when the host fault strikes. */
const interrupted = ["begin-migration", ...Object.keys(operations).filter((name) => operations[name]?.end)];
const storageSteps = ["snapshot", "revert", "overlay", "commit", "pull", "copy", "backup"];
/** Berth's commands push policy, after which the steps that edit the hosts' own files would have no effect. */
const betweenCommands = ["write", "set-variable", "start", ...handovers, ...hostFaults];

export function sequenceText({ firmware, policy, storage, image, steps }: Sequence): string {
  return [firmware, policy, storage, ...(image ? [image] : []), ...steps].join(" ");
}

export function parseSequence(text: string): Sequence {
  const [, firmware, policy, storage, image, steps] =
    /^(bios|uefi) (full|placement) (shared|local) (?:(qcow2|raw|luks) )?(.+)$/.exec(text) ?? [];
  const sequence = { firmware, policy, storage, ...(image && { image }), steps: steps?.split(" ") ?? [] } as Sequence;
  if (steps !== undefined && isValid(sequence)) return sequence;
  throw new Error(`"${text}" is not a valid sequence, such as "bios full shared snapshot migrate revert"`);
}

export function faultOf({ steps }: Sequence): string | undefined {
  return steps.find((step) => hostFaults.includes(step));
}

function isOff(steps: readonly string[]): boolean {
  return steps.findLast((step) => step === "stop" || whileOff.includes(step)) === "stop";
}

function mayFollow(before: Sequence, step: string): boolean {
  const { steps, firmware, storage } = before;
  const command = commands[step];
  if (command !== undefined)
    return (
      before.image !== undefined &&
      before.policy === "full" &&
      (command.applies?.({ ...before, isOff: isOff(steps) }) ?? true)
    );
  if (before.image !== undefined && !betweenCommands.includes(step)) return false;
  // A local disk can leave its host only by live migration.
  if (storage === "local" && ["release", "start-elsewhere", "drain", "power-cut"].includes(step)) return false;
  // libvirt 9.0 itself forgets the checkpoints of a renamed guest when it restarts.
  if (step === "libvirtd-restart" && /(checkpoint|backup).* rename/.test(steps.join(" "))) return false;
  if (step === "rename-in-policy" && before.policy !== "full") return false;
  if (hostFaults.includes(step)) return faultOf(before) === undefined;
  if (interrupted.includes(steps.at(-1) ?? "")) return false;
  if (interrupted.includes(step) && faultOf(before) !== undefined) return false;
  const operation = operations[step];
  if (operation === undefined) return (isOff(steps) ? whileOff : [...handovers, ...interrupted]).includes(step);
  if (operation.power !== "any" && (operation.power === "off") !== isOff(steps)) return false;
  if ((operation.firmware ?? firmware) !== firmware || (operation.once && steps.includes(step))) return false;
  return operation.after?.some((earlier) => steps.includes(earlier)) ?? true;
}

function isValid(sequence: Sequence): boolean {
  const { steps } = sequence;
  if (steps.length === 0 || interrupted.includes(steps.at(-1) ?? "")) return false;
  return steps.every((step, index) => mayFollow({ ...sequence, steps: steps.slice(0, index) }, step));
}

/** Uniform draws rarely reach a step that depends on an earlier one, so such steps have more weight. */
export function drawSequence(seed: number): Sequence {
  const random = new SeededChoice(seed, 0);
  const steps: string[] = [];
  const sequence: Sequence = {
    firmware: random.of(["bios", "uefi"] as const),
    policy: random.of(["full", "placement"] as const),
    storage: random.chance(0.15) ? "local" : "shared",
    steps,
  };
  const changes = Object.entries(operations).flatMap(([name, { after, power, firmware }]) =>
    Array<string>(after || firmware || power === "off" || name === "write" ? 4 : 1).fill(name),
  );
  const moves = [...handovers, "migrate", "stop", ...hostFaults, "power-cut", "begin-migration", ...whileOff];
  const draw = (...groups: (readonly string[])[]) => {
    const allowed = groups.map((group) => group.filter((step) => mayFollow(sequence, step)));
    steps.push(random.of(allowed.find(({ length }) => length > 0) ?? []));
  };
  for (const length = 4 + random.below(2); steps.length < length; )
    draw(steps.length > 0 && random.chance(0.35) ? moves : changes, moves);
  do draw(moves);
  while (isOff(steps) || !isValid(sequence));
  return sequence;
}

/** Draws Berth's own commands, between writes, handovers and faults. */
export function drawCommandSequence(seed: number): Sequence {
  const random = new SeededChoice(seed, 1);
  const steps = ["write"];
  const image = random.of(["qcow2", "qcow2", "raw", "raw", "luks"] as const);
  const firmware = random.chance(0.3) ? "uefi" : "bios";
  const sequence: Sequence = { firmware, policy: "full", storage: "shared", image, steps };
  const frequent = ["write", "berth-snapshot", "berth-revert", "berth-delete-snapshot", "berth-detach"];
  const changes = [...Object.keys(commands), ...frequent, ...frequent, "write", "set-variable", "stop"];
  const draw = (group: readonly string[]) => steps.push(random.of(group.filter((step) => mayFollow(sequence, step))));
  while (steps.length < 8) draw(random.chance(0.2) ? betweenCommands : changes);
  draw(["start", "release", "migrate"]);
  return sequence;
}

/** Every valid order of three storage operations, followed by a restart on another host. */
export function storageSequences(): Sequence[] {
  const orders = storageSteps.flatMap((a) => storageSteps.flatMap((b) => storageSteps.map((c) => [a, b, c])));
  return orders
    .map((order): Sequence => ({ firmware: "bios", policy: "full", storage: "shared", steps: [...order, "release"] }))
    .filter(isValid);
}

/** Every valid sequence that omits some of the steps, shortest first. */
export function shorterSequences(sequence: Sequence): Sequence[] {
  const subsets = Array.from({ length: 2 ** sequence.steps.length - 1 }, (_, mask) => ({
    ...sequence,
    steps: sequence.steps.filter((_step, index) => mask & (1 << index)),
  }));
  const distinct = new Map(subsets.filter(isValid).map((each) => [sequenceText(each), each]));
  return [...distinct.values()].sort((a, b) => a.steps.length - b.steps.length);
}
