import { guestWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import { commandRow, onGuest, type PlanContext, type PlannedCommand } from "../guest-command.ts";
import { guestHosts, RemoteGuest } from "../shared/remote-guest.ts";
import { type Effect, effectSentences } from "./hardware-effects.ts";
import { type KnownDevices, knownDevices, promisedDevices } from "./known-devices.ts";

const deviceKind = z.enum(["disk", "bridge", "network", "mac", "cdrom"]);
const command = onGuest("detach", { device: z.strictObject({ kind: deviceKind, name: z.string().optional() }) });

export const detach = commandRow({
  ...command,
  summary: "Removes a disk or an interface, or ejects a medium. A repetition asks a guest again that has ignored it.",
  right: "policy",
  steps: () => ["policy"],
  plan,
});

type Kind = z.infer<typeof deviceKind>;

interface Candidate extends Effect {
  readonly key: string;
  readonly source: string | null;
}

async function plan(
  { guest: name, device }: z.infer<typeof command.request>,
  { fleet }: PlanContext,
): Promise<PlannedCommand> {
  const guest = await RemoteGuest.find(name, fleet);
  // The device may be the one that keeps the guest from failing over.
  const known = (await guestHosts(fleet)).away.includes(guest.host) ? undefined : await knownDevices(guest);
  const devices = known ? { ...known, firstDisk: undefined } : await promisedDevices(guest);
  const { key, text, wanted } = choose(name, candidates(name, device.kind, devices), device.kind, device.name ?? true);
  if (key === (devices.firstDisk ?? devices.disks.find(({ writable }) => writable)?.target))
    throw new AgentError("REFUSED", `${key} is the first disk of ${name}, from which it probably boots`, {
      remedy: "To remove it anyway, use `berth policy edit`.",
    });
  const edit = { kind: device.kind === "cdrom" ? "eject" : "remove-device", key } as const;
  if (known === undefined) {
    const sentence = `${text}. ${guest.host} is unreachable, so this applies at the next start, or when that host is back.`;
    return { sentences: [sentence], steps: [{ kind: "policy", edit }] };
  }
  const isActive = known.running !== undefined;
  return {
    host: guest.host,
    sentences: effectSentences(name, isActive, [{ text, wanted }]),
    effects: isActive ? [{ text, wanted }] : [],
    steps: [known.unreleased.has(key) ? { kind: "policy" } : { kind: "policy", edit }],
  };
}

function candidates(
  name: string,
  kind: Kind,
  known: Pick<KnownDevices, "disks" | "nics" | "images">,
): readonly Candidate[] {
  if (kind === "disk" || kind === "cdrom")
    return known.disks
      .filter(({ device }) => (device === "cdrom") === (kind === "cdrom"))
      .map(({ target: key, source }) => ({
        key,
        source,
        text:
          kind === "cdrom"
            ? `The drive ${key} of ${name} is emptied`
            : `${name} loses its disk ${key}, whose image ${known.images.get(key) ?? source} is kept`,
        wanted: { target: key, present: false },
      }));
  return known.nics
    .filter(({ type }) => kind === "mac" || type === kind)
    .map(({ mac: key, source }) => ({
      key,
      source,
      text: `${name} loses its interface ${key} on ${source}`,
      wanted: { mac: key, present: false },
    }));
}

function choose(name: string, all: readonly Candidate[], kind: Kind, wanted: string | true): Candidate {
  const [chosen, ...more] = all.filter(
    ({ key, source }) => wanted === true || wanted.toLowerCase() === key || wanted === source,
  );
  if (chosen !== undefined && more.length === 0) return chosen;
  const option = wanted === true ? `--${kind}` : `--${kind} ${wanted}`;
  const listed = all.map(({ key, source }) => `${key} (${source ?? "empty"})`).join(", ");
  throw new AgentError(
    chosen ? "USAGE" : "NOT_FOUND",
    `${option} matches ${chosen ? "several devices" : "no device"} of ${name}`,
    {
      remedy:
        listed === "" ? `\`berth describe ${guestWord(name)}\` lists its devices.` : `Name one of these: ${listed}.`,
    },
  );
}
