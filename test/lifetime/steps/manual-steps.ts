/** What an operator does to guests with virsh and an editor. */
import { appendFileSync, copyFileSync, existsSync, rmSync } from "node:fs";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { until } from "../../support/until.ts";
import { templateWrite } from "../oracle/disks.ts";
import { blankFirmware } from "../oracle/firmware.ts";
import type { Disk } from "../oracle/model.ts";
import { firmwareCode } from "../site/guest-image.ts";
import { isImageRecorded } from "../site/records.ts";
import { createImage, templateImage, variablesTemplate } from "../site/share.ts";
import { editPolicy } from "./policy-steps.ts";
import { type Context, hasIds, isFile, isFree, onShare, runs, type Situation, type StepKind } from "./step.ts";

/** The top image of a layered disk has this write, and only its base has the template's. */
const layerWrite = 8;

const unusedName = ({ site }: Context, stem: string) => site.newPath(stem).replace(/.*\//, "");

function domainXml(name: string, { files: [file = ""] }: Disk, variant: string, variables = ""): string {
  const firmware = `<loader readonly='yes' type='pflash'>${firmwareCode}</loader><nvram template='${variablesTemplate}'>${variables}</nvram>`;
  const tpm = "<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>";
  const base = `<backingStore type='file'><format type='qcow2'/><source file='${templateImage}'/></backingStore>`;
  const only = (wanted: string, xml: string) => (variant === wanted ? xml : "");
  return `<domain type='qemu'><name>${name}</name><memory unit='MiB'>64</memory>
    <os><type arch='x86_64' machine='pc'>hvm</type>${only("uefi", firmware)}</os><features><acpi/></features>
    <devices><disk type='file'><driver type='${file.replace(/.*\./, "")}'/><source file='${file}'/>
    ${only("layered", base)}<target dev='vda'/></disk>${only("uefi", tpm)}</devices></domain>`;
}

/** Returns libvirt's default path, unless that may have the variables of another guest, which libvirt would go on using. */
function variablesPath(at: Context): string {
  const { site, model, guest } = at;
  const pathOf = (name: string) => `/var/lib/libvirt/qemu/nvram/${name}_VARS.fd`;
  const mayBeTaken =
    model.hypervisors.some((host) => existsSync(site.host(host).root + pathOf(guest))) ||
    [...model.guests.values(), ...model.kept].some(({ firmware, isRunning }) => firmware && !isRunning);
  return pathOf(mayBeTaken ? unusedName(at, guest) : guest);
}

/** A former host keeps the definition of a guest that was renamed. */
export const undefineOutdated = (name: string) =>
  `virsh undefine ${name} --keep-nvram --keep-tpm --snapshots-metadata || true`;

/** Creates and starts a guest with virsh, as an installer would. */
function installation(variant: "raw" | "qcow2" | "uefi" | "layered"): StepKind {
  return {
    line: `install {guest} ${variant}`,
    topic: `install ${variant}`,
    createsGuests: true,
    weight: 5,
    applies: ({ model, guest }) =>
      isFree(model, guest) && model.isCalm && model.drained.size + model.cordoned.size === 0,
    async procedure(at) {
      const { site, model, guest, terminal } = at;
      const name = `${unusedName(at, variant === "layered" ? "layered" : "installed")}.${variant === "raw" ? "raw" : "qcow2"}`;
      const disk = createImage(name, variant === "layered" ? layerWrite : templateWrite);
      disk.writes = new Set([...disk.writes, templateWrite]);
      const xml = domainXml(guest, disk, variant, variablesPath(at));
      await site
        .host(terminal)
        .run(`${undefineOutdated(guest)}; echo "${xml}" | virsh define /dev/stdin; virsh start ${guest}`);
      const added = model.add(guest, { disks: new Map([["vda", disk]]) });
      Object.assign(added, { isUnpromised: true, firmware: variant === "uefi" ? blankFirmware : undefined });
    },
  };
}

/** The promise states no UUID, so that Berth derives the same one as for an earlier guest of that name. */
async function writePromise(at: Context) {
  const { site, model, guest, terminal } = at;
  const [bundle, copy] = [unusedName(at, "written").replace("-", "_"), site.newPath("policy")];
  const disk = createImage(`${unusedName(at, "prepared")}.qcow2`, templateWrite);
  await site.must(terminal, `policy pull ${copy}`);
  appendFileSync(
    `${copy}/promises.cf`,
    `
bundle agent ${bundle}
{
guest_environments:
  "${guest}"
    environment_type => "kvm",
    environment_host => "any",
    environment_state => "down",
    environment_resources => ${bundle};
}
body environment_resources ${bundle}
{
  env_spec => "${domainXml(guest, disk, "qcow2")}";
}
body file control { namespace => "${bundle}"; }
body common control { berth:: bundlesequence => { "default:${bundle}" }; }
body file control { namespace => "default"; }
`,
  );
  await site.must(terminal, `policy push ${copy} --yes --wait`);
  model.add(guest, { isDown: true, disks: new Map([["vda", { ...disk, isBorrowed: true }]]) });
  return undefined;
}

const firstDisk = ({ model, guest }: Situation) => model.guest(guest).terms.disks.get("vda") as Disk;

function canCopy(at: Situation): boolean {
  if (!runs(at) || !at.model.isCalm || at.model.held.has(at.guest)) return false;
  const [{ snapshots, mayRestart, mayMove }, { files }] = [at.model.guest(at.guest), firstDisk(at)];
  return snapshots.size === 0 && !mayRestart && !mayMove && files.length === 1 && files.every(isFile);
}

async function copyDisk(at: Context, path: string): Promise<undefined> {
  const host = at.site.host(at.model.guest(at.guest).host ?? "");
  await host.run(
    `virsh blockcopy ${at.guest} vda ${path} --format ${path.replace(/.*\./, "")} --wait --pivot --transient-job`,
  );
  // The agent learns of the pivot by an event, so a command that follows at once could still find the former image.
  at.expect(`the hosts know that ${at.guest} is on ${path}`, () => isImageRecorded(at.site, at.model, path));
}

/** Policy moves no disk that a command has chosen, and names no image that `virsh blockcopy` has made. */
const canMoveByPolicy = (at: Situation) =>
  canCopy(at) &&
  firstDisk(at).copiedFrom === undefined &&
  /\/(installed|prepared|moved)-/.test(firstDisk(at).files[0] ?? "");

/** The guest must wait until the copy is repeated. The oracle reports the lost writes of one that does not. */
async function moveToEarlyCopy(at: Context) {
  const { site, model, guest, terminal } = at;
  const { of = "", path = "" } = firstDisk(at).earlyCopy ?? {};
  const edit = await editPolicy(at, `s#\\Q${of}\\E#${path}#g`);
  if (edit.code !== 0) return edit;
  firstDisk(at).earlyCopy = undefined;
  // A rollback would ask for the outdated original.
  model.policies.length = 0;
  model.guest(guest).mayRestart = true;
  await site.must(terminal, `stop ${guest} --yes`);
  await site.must(terminal, `start ${guest} --no-wait`);
  const isRunning = () => site.runningCopy(guest) !== undefined;
  const isRefused = async () => (await site.berth(terminal, `explain ${guest}`)).output.includes(`${path} is outdated`);
  await until(`${guest} is refused`, async () => isRunning() || (await isRefused()), site.timeoutMs, 500);
  if (isRunning()) return undefined;
  copyFileSync(of, path);
  await site.berth(terminal, `retry ${guest}`);
  at.expect(`${guest} runs on ${path}`, () => site.runningCopy(guest)?.disks.get("vda")?.files[0] === path);
  return undefined;
}

const kinds: readonly StepKind[] = [
  ...(["raw", "qcow2", "uefi", "layered"] as const).map(installation),
  {
    line: "write-promise {guest}",
    uses: ["policy push"],
    weight: 5,
    applies: ({ model, guest }) => isFree(model, guest) && model.isCalm && model.policies.length > 0,
    procedure: writePromise,
  },
  {
    line: "blockcopy {guest}",
    handlesData: true,
    weight: 4,
    applies: canCopy,
    async procedure(at) {
      const disk = firstDisk(at);
      const [from = ""] = disk.files;
      await copyDisk(at, `${nasPath}/${unusedName(at, "copy")}.${from.replace(/.*\./, "")}`);
      disk.copiedFrom ??= from;
    },
  },
  {
    line: "blockcopy-back {guest}",
    topic: "blockcopy",
    handlesData: true,
    weight: 5,
    applies: (at) => canCopy(at) && at.model.images.has(firstDisk(at).copiedFrom ?? ""),
    async procedure(at) {
      const disk = firstDisk(at);
      const path = disk.copiedFrom ?? "";
      rmSync(path);
      await copyDisk(at, path);
      disk.copiedFrom = undefined;
    },
  },
  {
    line: "state-copy {guest}",
    uses: ["policy edit"],
    topic: "blockcopy",
    handlesData: true,
    weight: 3,
    applies: (at) => canCopy(at) && !at.model.guest(at.guest).isBuilt && firstDisk(at).copiedFrom !== undefined,
    procedure: (at) => editPolicy(at, `s#\\Q${firstDisk(at).copiedFrom}\\E#${firstDisk(at).files[0]}#g`),
    effect(at) {
      firstDisk(at).copiedFrom = undefined;
      // A rollback would be a change of the source too, and so ask for the outdated image.
      at.model.policies.length = 0;
    },
  },
  {
    line: "copy-early {guest}",
    topic: "blockcopy",
    weight: 4,
    applies: (at) => canMoveByPolicy(at) && firstDisk(at).earlyCopy === undefined,
    async procedure(at) {
      const [of = ""] = firstDisk(at).files;
      const path = `${nasPath}/${unusedName(at, "moved")}.${of.replace(/.*\./, "")}`;
      copyFileSync(of, path);
      firstDisk(at).earlyCopy = { of, path };
    },
  },
  {
    line: "move-to-early-copy {guest}",
    uses: ["policy edit", "stop", "start", "retry"],
    topic: "blockcopy",
    handlesData: true,
    weight: 6,
    applies: (at) =>
      canMoveByPolicy(at) &&
      hasIds(at.model) &&
      firstDisk(at).earlyCopy?.of === firstDisk(at).files[0] &&
      at.model.drained.size + at.model.cordoned.size === 0,
    procedure: moveToEarlyCopy,
  },
];

export const manualSteps = kinds.map((kind): StepKind => ({ ...kind, isOffered: onShare }));
