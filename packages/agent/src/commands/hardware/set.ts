import { formatBytes } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import { newGuestFields } from "../../converge/new-guest-schema.ts";
import type { GuestDetails } from "../../guests/guest-calls.ts";
import { settingsSchema } from "../../jobs/policy-edits/settings-edit.ts";
import { refusal } from "../../operations/host-checks.ts";
import { name } from "../../operations/operation.ts";
import { commandRow, onGuest, type PlanContext, type PlannedCommand, planTask } from "../guest-command.ts";
import { RemoteGuest } from "../shared/remote-guest.ts";
import { planMove } from "../volumes/pools.ts";
import { type Effect, effectSentences, hasEffect } from "./hardware-effects.ts";
import { planSettings } from "./settings.ts";

const mebibyte = 1024 ** 2;

const { shape } = newGuestFields;
const command = onGuest("set", {
  cpus: shape.cpus.optional(),
  pool: shape.pool.describe("Moves the disks to this pool. It cannot be combined with other changes."),
  memory_mib: shape.memoryMib.optional(),
  up: z.literal(true).optional().describe("Makes policy run a guest that it keeps down. It is the only change."),
  ...settingsSchema.shape,
  targets: z.array(name).min(1).max(26).optional().describe("With `pool`: only these disks move."),
  disks: z
    .array(z.strictObject({ target: name.optional(), size_mib: shape.diskMib }))
    .max(26)
    .optional(),
});

export const set = commandRow({
  ...command,
  summary:
    "Changes a guest's CPUs or memory, grows its disks, moves them to a pool, lets policy run it, or changes its other settings. Only CPUs, memory and sizes can be combined with each other, as can the other settings.",
  right: "policy",
  steps: ({ pool, disks = [] }) =>
    pool !== undefined ? ["move-disk", "policy"] : disks.length > 0 ? ["grow-disk", "policy"] : ["policy"],
  plan,
});

async function plan(
  {
    kind: _,
    guest: name,
    cpus,
    memory_mib,
    disks = [],
    pool,
    targets,
    up,
    ...settings
  }: z.infer<typeof command.request>,
  { fleet, id }: PlanContext,
): Promise<PlannedCommand> {
  if (targets !== undefined && pool === undefined) throw refusal("targets apply only to a move to a pool");
  if (Object.values(settings).some((value) => value !== undefined)) {
    if ((up ?? pool ?? cpus ?? memory_mib ?? disks[0]) === undefined) return planSettings(name, settings, fleet);
    throw refusal(
      "--memory, --cpus, --disk, --pool and --up cannot be combined with other settings",
      "Use two commands.",
    );
  }
  const guest = await RemoteGuest.find(name, fleet);
  if (up) return planBringUp(guest, (pool ?? cpus ?? memory_mib ?? disks[0]) !== undefined);
  if (pool !== undefined && (cpus ?? memory_mib ?? disks[0]) !== undefined)
    throw new AgentError("REFUSED", "a move to a pool cannot be combined with other changes", {
      remedy: "Use two commands.",
    });
  if (pool !== undefined) return planMove(guest, pool, id, targets);
  const now = await guest.details();
  if (memory_mib !== undefined) await requireMemory(guest, now, memory_mib * mebibyte);
  const first = now.disks.find(({ writable }) => writable)?.target ?? "vda";
  const sizes = new Map(disks.map(({ target = first, size_mib }) => [target, size_mib]));
  const tasks = await Promise.all(
    [...sizes].map(([target, mib]) => planTask(guest, { kind: "grow-disk", target, bytes: mib * mebibyte })),
  );
  const effects = [cpus && cpuEffect(now, cpus), memory_mib && memoryEffect(now, memory_mib * mebibyte)]
    .flatMap((effect) => effect || [])
    .filter((effect) => !now.active || !hasEffect(now, effect) || !hasEffect(now.next_start ?? now, effect));
  const sentences = [...tasks.flatMap(({ plan }) => plan.sentences), ...effectSentences(name, now.active, effects)];
  const edit = { kind: "resize", cpus, memoryKib: memory_mib && memory_mib * 1024, diskMib: sizes.get("vda") } as const;
  return {
    host: guest.host,
    sentences: sentences.length > 0 ? sentences : [`${name} already has that.`],
    effects: now.active ? effects : [],
    steps: [...tasks.map(({ step }) => step), { kind: "policy", edit }],
  };
}

async function planBringUp({ name, host, fleet }: RemoteGuest, hasOtherChanges: boolean): Promise<PlannedCommand> {
  if (hasOtherChanges) throw refusal("--up cannot be combined with other changes", "Use two commands.");
  const promised = (await fleet.guests()).find((each) => each.name === name)?.promised;
  if (promised === "delete") throw refusal(`${name} is being deleted`, "`berth restore` brings a deleted guest back.");
  return promised === "down"
    ? { host, sentences: [`Policy lets ${name} run.`], steps: [{ kind: "policy", edit: { kind: "bring-up" } }] }
    : { host, sentences: [`Policy does not keep ${name} down.`], steps: [{ kind: "policy" }] };
}

function cpuEffect({ name, vcpus, vcpus_max }: GuestDetails, wanted: number): Effect {
  return {
    text: `The CPUs of ${name} change from ${vcpus} to ${wanted}`,
    later: wanted > vcpus_max ? `the running guest takes at most ${vcpus_max}` : undefined,
    wanted: { vcpus: wanted },
  };
}

function memoryEffect({ name, memory_bytes, memory_max_bytes }: GuestDetails, wanted: number): Effect {
  return {
    text: `The memory of ${name} changes from ${formatBytes(memory_bytes)} to ${formatBytes(wanted)}`,
    later: wanted > memory_max_bytes ? `the running guest takes at most ${formatBytes(memory_max_bytes)}` : undefined,
    wanted: { memory_bytes: wanted },
  };
}

/** Memory that the host lacks would endanger its other guests now, or keep this one off after its next stop. */
async function requireMemory({ fleet, host, name }: RemoteGuest, now: GuestDetails, wanted: number): Promise<void> {
  const hosts = (await fleet.hosts()).filter(
    (each) => each.state === "up" && each.hypervisor && (!now.active || each.name === host),
  );
  const free = Math.max(...hosts.map(({ memory_free_bytes }) => memory_free_bytes ?? Number.POSITIVE_INFINITY));
  if (wanted <= now.memory_bytes || wanted - (now.active ? now.memory_bytes : 0) <= free) return;
  throw new AgentError(
    "REFUSED",
    `${now.active ? host : "the emptiest host"} has only ${formatBytes(free)} of memory free for ${name}`,
    {
      remedy: "Choose less, or first make room with `berth move`. `berth get hosts` shows the free memory.",
    },
  );
}
