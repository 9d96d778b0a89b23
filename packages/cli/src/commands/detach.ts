import { withMedium } from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import { NotEditable } from "@berth/policy";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { changeHardware, type Effect, editDevice, type HardwareChange } from "../guests/change-hardware.ts";
import { addChangeOptions, oneOf } from "../guests/change-options.ts";
import { type KnownDevices, knownDevices } from "../guests/known-devices.ts";
import { RemoteGuest } from "../guests/remote-guest.ts";
import type { SignOptions } from "../policy/sign.ts";

interface Options extends SignOptions {
  readonly disk?: string;
  readonly bridge?: string;
  readonly network?: string;
  readonly mac?: string;
  readonly cdrom?: string | true;
}

type Kind = "disk" | "bridge" | "network" | "mac" | "cdrom";

interface Candidate extends Effect {
  readonly key: string;
  readonly source: string | null;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--disk <target>", "the disk with this target or file, such as vdb; its image is kept")
    .option("--bridge <name>", "the interface on this bridge")
    .option("--network <name>", "the interface on this virtual network")
    .option("--mac <address>", "the interface with this MAC address")
    .option("--cdrom [target]", "eject the medium; name its drive or file if there are several");
  addChangeOptions(command).action((text: string, options: Options) => detach(parseGuest(text), options, session));
}

async function detach(name: string, options: Options, session: Session): Promise<void> {
  const kind = oneOf(options, "disk", "bridge", "network", "mac", "cdrom");
  const guest = await RemoteGuest.find(name, options, session);
  const known = await knownDevices(guest);
  const chosen = choose(name, candidates(name, kind, known), kind, options[kind] ?? true);
  const { key } = chosen;
  if (key === known.disks.find(({ writable }) => writable)?.target)
    throw new CliError("REFUSED", `${key} is the first disk of ${name}, from which it probably boots`, {
      remedy: "To remove it anyway, use `berth policy edit`.",
    });
  const edit: HardwareChange["edit"] = (editor, promise) =>
    editDevice(editor, promise, key, (stated) => {
      if (stated === undefined)
        throw new NotEditable(
          `the promise does not name ${key}; it is implied, already detached, or was attached with virsh`,
          promise,
        );
      return kind === "cdrom" ? withMedium(stated, undefined) : undefined;
    });
  await changeHardware(
    guest,
    known.running !== undefined,
    { command: "detach", effects: [chosen], edit },
    options,
    session,
  );
}

function candidates(name: string, kind: Kind, known: KnownDevices): readonly Candidate[] {
  if (kind === "disk" || kind === "cdrom")
    return known.disks
      .filter(({ device }) => (device === "cdrom") === (kind === "cdrom"))
      .map(({ target: key, source }) => ({
        key,
        source,
        text:
          kind === "cdrom"
            ? `The drive ${key} of ${name} is emptied`
            : `${name} loses its disk ${key}, whose image ${source} is kept`,
        isIn: ({ disks }) => !disks.some((disk) => disk.target === key && disk.source !== null),
      }));
  return known.nics
    .filter(({ type }) => kind === "mac" || type === kind)
    .map(({ mac: key, source }) => ({
      key,
      source,
      text: `${name} loses its interface ${key} on ${source}`,
      isIn: ({ nics }) => !nics.some(({ mac }) => mac === key),
    }));
}

function choose(name: string, all: readonly Candidate[], kind: Kind, wanted: string | true): Candidate {
  const [chosen, ...more] = all.filter(
    ({ key, source }) => wanted === true || wanted.toLowerCase() === key || wanted === source,
  );
  if (chosen !== undefined && more.length === 0) return chosen;
  const option = wanted === true ? `--${kind}` : `--${kind} ${wanted}`;
  const listed = all.map(({ key, source }) => `${key} (${source ?? "empty"})`).join(", ");
  throw new CliError(
    chosen ? "USAGE" : "NOT_FOUND",
    `${option} matches ${chosen ? "several devices" : "no device"} of ${name}`,
    {
      remedy:
        listed === "" ? `\`berth describe ${guestWord(name)}\` lists its devices.` : `Name one of these: ${listed}.`,
    },
  );
}
