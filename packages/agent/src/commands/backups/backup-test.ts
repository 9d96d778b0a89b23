/** Boots a backup in a transient domain, which can reach neither the network nor anything of the original. */

import { chown, mkdir, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { childNamed, firmwareLocations, isolatedDefinition, sizeKib, type XmlElement } from "@berth/domain-xml";
import { readQemuUser } from "@berth/drivers/libvirt/pool-access";
import { TransientGuest, transientSocket } from "@berth/drivers/libvirt/transient-guest";
import { formatBytes } from "@berth/model";
import type { Backup } from "@berth/records/backups/catalog";
import { reasonOf } from "@berth/runtime/agent-error";
import { readBytesAsync } from "@berth/runtime/state/read-file";
import { imageFiles } from "@berth/storage";
import { BackupImages, serveImage } from "@berth/storage/backups";
import * as z from "zod";
import { memoryFreeKib } from "../../guests/memory-free.ts";
import { requireLevel } from "../../operations/member-checks.ts";
import { installFirmware } from "../../storage/records/firmware-state.ts";
import { commandRow, onGuest, planTask } from "../guest-command.ts";
import { withinReserve } from "../shared/free-space.ts";
import { guestHosts, RemoteGuest } from "../shared/remote-guest.ts";
import { type PlannedTask, refusal, type TaskOf, type TaskSubject } from "../shared/task-context.ts";
import { requireBackups, sourceFields } from "./backup.ts";
import { choiceSchema, chosenBackup } from "./chosen-backup.ts";
import { openBackup, readSavedGuest } from "./saved-guest.ts";
import { verifyChain } from "./verify-backups.ts";

/** Left to the host's guests. */
const memoryReserveKib = 512 * 1024;
const pollMs = 500;

export const testBackup = commandRow({
  ...onGuest("test-backup", {
    ...choiceSchema.shape,
    ...sourceFields,
    wait_seconds: z.int().min(1).max(3_600).optional().describe("300, or 60 for a guest without an agent's channel."),
  }),
  summary: "Boots a backup without a network and changes nothing. It waits for the guest agent, or saves a screenshot.",
  right: "root",
  text: ({ guest }) => `backup test ${guest}`,
  guests: ({ guest }) => [`test/${guest}`],
  steps: () => ["test-backup"],
  async plan(request, { fleet, id }) {
    // @until 0.7.0: release 0.5.0 does not know this step.
    requireLevel(6, "`berth backup test`", await fleet.rollout());
    const { guest: of, key, wait_seconds: waitSeconds } = request;
    const backups = await requireBackups(fleet);
    const { backup, directory, source, sentence, isForeign } = await chosenBackup(backups, request);
    const [{ self }, { up }] = [await fleet.snapshot(), await guestHosts(fleet)];
    // The host that has made the backup has the guest's emulator, firmware and CPU.
    const host = !isForeign && request.from === undefined && up.includes(backup.host) ? backup.host : self;
    const task = { kind: "test-backup", of, source, waitSeconds } as const;
    const { plan, step } = await planTask(new RemoteGuest(of, host, fleet), task);
    for (const state of (await readSavedGuest(directory, backup)).firmware)
      if (state?.kind === "tpm") backups.lend(id, source, state.sealed.to, key);
    return { host, backup: backup.name, sentences: [sentence, ...plan.sentences], steps: [step] };
  },
});

export async function planBackupTest({ deps, jobId }: TaskSubject, task: TaskOf<"test-backup">): Promise<PlannedTask> {
  const opened = await openBackup(task.source);
  const { backup, saved, directory } = opened;
  const [{ self }, uri] = [deps.home, deps.hypervisors.connections.uriOf("kvm")];
  const neededKib = (sizeKib(childNamed(saved.definition, "memory") ?? saved.definition) ?? 0) + memoryReserveKib;
  if (memoryFreeKib() < neededKib)
    throw refusal(`the test needs ${formatBytes(neededKib * 1024)} of free memory, which ${self} lacks`);
  const name = `berth-test-${jobId.slice(0, 8)}`;
  const scratch = `${deps.backups.plan?.scratch ?? "/var/lib/libvirt/qemu"}/${name}`;
  const boot = async (sockets: ReadonlyMap<string, string>, signal: AbortSignal) => {
    const disks = new Map([...sockets].map(([key, socket]) => [key, { overlay: `${scratch}/${key}.qcow2`, socket }]));
    const definition = isolatedDefinition(saved.definition, { name, uuid: jobId, disks, nvram: `${scratch}/nvram` });
    const tpm = firmwareLocations(definition).find(({ kind }) => kind === "tpm");
    const clear = () => Promise.all([scratch, ...(tpm ? [dirname(tpm.path)] : [])].map(removeTree));
    await clear();
    try {
      await prepare(scratch, uri, backup, definition, await deps.backups.firmware.fetch(jobId, task.source));
      await using guest = await TransientGuest.start(uri, definition, signal);
      // QEMU has these files open, so nothing remains if the agent dies.
      await removeTree(scratch);
      return await judge(guest, backup, task, deps.home, signal);
    } finally {
      await clear();
    }
  };
  const serveAll = async (served: ReadonlyMap<string, string>, signal: AbortSignal): Promise<readonly string[]> => {
    const { target } = backup.disks[served.size] ?? {};
    if (target === undefined) return boot(served, signal);
    const [image, socket] = [
      new BackupImages(directory, backup).imageOf(target),
      await transientSocket(uri, name, target),
    ];
    return serveImage(image, signal, (_, serving) => serveAll(new Map([...served, [target, socket]]), serving), socket);
  };
  let verdict: readonly string[] = [];
  return {
    sentences: [`${self} boots it without a network, media or host devices, and then discards what it has written.`],
    isHarmless: true,
    async run(control) {
      await using _kept = await directory.keepWhileReading(opened.chain, jobId);
      await verifyChain(opened, control, true);
      verdict = await withinReserve(new Set([dirname(scratch)]), control.signal, (signal) =>
        serveAll(new Map(), signal),
      );
    },
    results: () => verdict,
  };
}

const removeTree = (path: string) => rm(path, { recursive: true, force: true });

async function prepare(
  scratch: string,
  uri: string,
  { disks }: Backup,
  definition: XmlElement,
  { states }: { readonly states: readonly { kind: string; files: Record<string, string> }[] },
): Promise<void> {
  const { uid = 0, gid = 0 } = (await readQemuUser(uri)) ?? {};
  await mkdir(scratch, { mode: 0o700 });
  await chown(scratch, uid, gid);
  for (const { target, bytes } of disks) {
    await imageFiles.createVolume(`${scratch}/${target}.qcow2`, bytes);
    await chown(`${scratch}/${target}.qcow2`, uid, gid);
  }
  for (const location of firmwareLocations(definition)) {
    const { files } = states.find(({ kind }) => kind === location.kind) ?? {};
    if (files !== undefined) await installFirmware({ ...location, shared: false, ids: [], files });
  }
}

/** Only the guest agent's answer shows that a system has booted. */
async function judge(
  guest: TransientGuest,
  backup: Backup,
  { of, waitSeconds = guest.hasAgentChannel ? 300 : 60 }: TaskOf<"test-backup">,
  { self, stateDir }: TaskSubject["deps"]["home"],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const beganMs = performance.now();
  const seconds = () => Math.round((performance.now() - beganMs) / 1_000);
  for (; seconds() < waitSeconds; await delay(pollMs, undefined, { signal })) {
    const state = await guest.state();
    if (state === "answers") return [`The backup ${backup.name} boots: its guest agent answered after ${seconds()} s.`];
    if (state !== "runs") throw refusal(`the backup ${backup.name} does not boot: it ${state} after ${seconds()} s`);
  }
  const path = `${stateDir}/backup-tests/${encodeURIComponent(of)}.png`;
  const picture = await guest
    .screenshot(async (taken) => {
      await mkdir(dirname(path), { recursive: true });
      // A copy would keep QEMU's user as its owner.
      await writeFile(path, await readBytesAsync(taken, "state"), { mode: 0o600 });
    })
    .then(
      () => `Its screen is in ${path} on ${self}`,
      (error: unknown) => `Its screen could not be saved: ${reasonOf(error)}`,
    );
  if (backup.hadGuestAgent)
    throw refusal(
      `the guest agent answered when ${backup.name} was made, but not within ${waitSeconds} s of its boot. Look at its screen, or allow more time with --wait. ${picture}`,
    );
  return [
    `No guest agent has answered within ${waitSeconds} s, so it is not known whether the backup boots.`,
    `${picture}.`,
  ];
}
