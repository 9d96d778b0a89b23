import type { GuestId, StateVersion } from "@berth/claims";
import { parseXml, withOverlay, writeXml } from "@berth/domain-xml";
import { operands } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import type { HostContext } from "../core/host-context.ts";
import { AppliedDefinitions } from "../guests/definitions/applied-definitions.ts";
import type { HostHypervisors } from "../guests/host-hypervisors.ts";
import type { AcquireDisks, DiskAccess } from "../storage/disk-access.ts";
import { canInstall, hasOriginal, installFirmware } from "../storage/records/firmware-state.ts";
import type { StartCheck, StartVerdict } from "../storage/records/start-check.ts";
import type { StateRecordStore, StoredRecord } from "../storage/records/state-record-store.ts";
import type { StateRecorder } from "../storage/records/state-recorder.ts";
import type { ReplicaController } from "../storage/replica-controller.ts";
import type { FleetPass } from "./fleet-pass.ts";

interface Dependencies extends Pick<HostContext, "config" | "policy"> {
  readonly hypervisors: Pick<HostHypervisors, "of" | "hasMemory">;
  readonly records: Pick<StateRecordStore, "markApplied">;
  readonly startCheck: StartCheck;
  readonly recorder: Pick<StateRecorder, "recordStart">;
  readonly diskAccess: Pick<DiskAccess, "use">;
  readonly replicas: Pick<ReplicaController, "guard">;
  readonly passes: Pick<FleetPass, "prepare">;
}

export class StartPreparer {
  readonly #deps: Dependencies;
  readonly #applied: AppliedDefinitions;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    this.#applied = new AppliedDefinitions(dependencies.config);
  }

  /** @throws AgentError REFUSED if the guest lacks the state it last wrote; DiskAccessError; hypervisor errors */
  prepare(guest: GuestId, required: StateVersion | undefined, start: () => Promise<void>): Promise<void> {
    return this.#deps.diskAccess.use(guest, "start", async (acquire) => {
      await this.#prepare(guest, required, this.#deps.replicas.guard(guest, acquire));
      await start();
    });
  }

  async #prepare(guest: GuestId, required: StateVersion | undefined, acquire: AcquireDisks): Promise<void> {
    const { policy, startCheck, passes, hypervisors } = this.#deps;
    if (policy.isManaged(guest)) return;
    const record = startCheck.recordOf(guest);
    // The host that made the record may have a newer definition than it could record before a crash.
    const own = record?.applied === true ? await this.#definitionOf(guest) : undefined;
    const verdict = await startCheck.checkData(guest, required, own, acquire);
    const current = startCheck.recordOf(guest);
    // Start over if a newer record arrived during the check.
    if (current !== (own === undefined ? (verdict.facts?.record ?? current) : record))
      return this.#prepare(guest, required, acquire);
    startCheck.enforce(guest, verdict);
    if (current !== undefined) await this.#restore(current, verdict, own);
    await passes.prepare(guest);
    if (hypervisors.hasMemory(guest)) await this.#checkChain(guest, acquire);
  }

  async onStarted(guest: GuestId): Promise<void> {
    await this.#deps.recorder.recordStart(guest);
    this.#deps.startCheck.onStarted(guest);
  }

  async #restore(record: StoredRecord, { facts }: StartVerdict, own: string | undefined): Promise<void> {
    const { policy, startCheck } = this.#deps;
    for (const [index, firmware] of record.firmware.entries()) {
      const here = facts?.firmware[index];
      if (canInstall(firmware, here) && !hasOriginal(firmware, here)) await installFirmware(firmware);
    }
    // With a waiver, a recorded definition whose disks are missing here is replaced by the one that policy describes.
    const lacksDisks = facts?.disks.some(({ status }) => status.is === "missing") === true;
    const isUsable =
      !lacksDisks || startCheck.waiver(record.guest) === undefined || policy.needsDefinition(record.guest);
    if (isUsable && own === undefined) await this.#define(record);
  }

  async #checkChain(guest: GuestId, acquire: AcquireDisks): Promise<void> {
    const { startCheck } = this.#deps;
    const xml = (await this.#definitionOf(guest)) ?? "";
    await acquire(xml);
    const verdict = await startCheck.checkChain(guest, xml);
    const { overlays = [] } = verdict;
    const parse =
      overlays.length > 0 && startCheck.acceptanceOf(guest)?.usesOverlay === true ? parseXml(xml) : undefined;
    if (parse?.ok !== true) return startCheck.enforce(guest, verdict);
    if (new Set(overlays.map(({ target }) => target)).size < overlays.length)
      throw new AgentError(
        "REFUSED",
        `${verdict.obstacle}; set the correct one with \`virsh edit ${operands(guest)}\``,
      );
    const root = overlays.reduce((domain, { target, path }) => withOverlay(domain, target, path), parse.root);
    await this.#perform(guest, writeXml(root), "an operator accepted its unrecorded overlay");
    // The overlay may itself have an unrecorded overlay.
    await this.#checkChain(guest, acquire);
  }

  async #perform(guest: GuestId, xml: string, reason: string): Promise<void> {
    const hypervisor = await this.#deps.hypervisors.of(guest);
    await hypervisor.perform({ kind: "define-domain", domain: guest, xml, tag: "next boot", reason });
  }

  /**
   * Also restores the recorded policy text, so that convergence applies only later changes, as on the previous host.
   */
  async #define(record: StoredRecord): Promise<void> {
    const { records } = this.#deps;
    const { guest, uuid, policy, xml } = record;
    const reason = `${record.host} recorded this definition in epoch ${record.epoch}`;
    await this.#perform(guest, xml, reason);
    const applied = policy?.applied ?? (await this.#definitionOf(guest)) ?? xml;
    try {
      if (policy === undefined) this.#applied.forget(uuid);
      else this.#applied.put(uuid, { stated: policy.stated, applied });
    } catch {
      // A full state disk must not prevent a failover. The definition then counts as seen for the first time.
    }
    records.markApplied(record);
  }

  async #definitionOf(guest: GuestId): Promise<string | undefined> {
    const hypervisor = await this.#deps.hypervisors.of(guest);
    return (await hypervisor.domainXml([guest], "inactive", { fresh: new Set([guest]) })).texts.get(guest);
  }
}
