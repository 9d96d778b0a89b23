import { dirname } from "node:path";
import type { GuestId, HostId } from "@berth/claims";
import type { IncomingMigration, MigrationDriver } from "@berth/drivers/migration-driver";
import { uuidIn } from "@berth/records/written-disks";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { settledWithin } from "@berth/runtime/process/settled-within";
import { syncDirectoryAsync } from "@berth/runtime/state/atomic-file";
import { markUnfinished, type WriteWatch, watchWrites } from "@berth/storage";
import { AppliedDefinitions } from "../../guests/definitions/applied-definitions.ts";
import type { CallRequest, CallResponse, OfferedDisk } from "../calls.ts";
import { type MigrationContext, openMover } from "../context.ts";
import { imageAt } from "../disks/disk-images.ts";
import { removeCopies } from "../disks/disk-ledger.ts";
import { acquireOffered } from "./acquire-offered.ts";
import { refusalOf } from "./examine.ts";

/** In post-copy, a resume has no response of its own. After this delay the protocol may observe the guest's state. */
const resumeMs = 100;

export class Arrival {
  readonly id: string;
  readonly guest: GuestId;
  readonly from: HostId;
  readonly ticket: string;
  /** The hypervisor's final migration cookie. Set once the copy is complete. */
  cookie: string | undefined;
  readonly #context: MigrationContext;
  readonly #made: string[] = [];
  readonly #watches: WriteWatch[] = [];
  #mover: MigrationDriver | undefined;
  #receiving: IncomingMigration | undefined;
  #preparing: Promise<unknown> | undefined;
  #postCopy: { readonly cookie: string; landing?: Promise<void> } | undefined;
  #ending: Promise<void> | undefined;
  #isOver = false;

  /** Tells the protocol to expect the guest. @throws AgentError OPERATION_INVALID if the protocol refuses */
  constructor(
    context: MigrationContext,
    { id, guest, from }: Pick<Arrival, "id" | "guest" | "from">,
    pausedByHand: boolean,
  ) {
    const refusal = refusalOf(context, guest, from);
    if (refusal !== undefined) throw new AgentError("OPERATION_INVALID", refusal);
    context.protocol.handle({ kind: "arrival", guest, from, ...(pausedByHand && { pausedByHand }) });
    const ticket = context.ownership.guest(guest)?.arrival?.ticket;
    if (ticket === undefined) throw new AgentError("OPERATION_INVALID", `${context.self} cannot accept it now`);
    this.#context = context;
    this.id = id;
    this.guest = guest;
    this.from = from;
    this.ticket = ticket;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Whether the guest is in post-copy: part of its memory is still at the source, and only {@link land} resumes it. */
  get isPostCopy(): boolean {
    return this.#postCopy !== undefined && this.cookie === undefined && !this.#isOver;
  }

  prepare(request: CallRequest<"prepare">): Promise<CallResponse<"prepare">> {
    const preparing = this.#context.diskAccess.use(this.guest, "migration", async (acquire) => {
      await acquireOffered(request, acquire);
      return this.#prepare(request);
    });
    this.#preparing = preparing.catch(() => void this.end(true));
    return preparing;
  }

  async finish({ cookie, postCopy }: CallRequest<"finish">): Promise<CallResponse<"finish">> {
    if (postCopy) this.#postCopy = { cookie };
    else await this.#finish(cookie, false);
    this.#reportEnded(false);
    return { cookie: this.cookie ?? "" };
  }

  /** Executes the protocol's resume action for a guest in post-copy. */
  async land(): Promise<void> {
    const postCopy = this.#postCopy;
    if (postCopy === undefined) return;
    postCopy.landing ??= this.#finish(postCopy.cookie, true)
      .catch(() => {})
      .then(() => this.end(false));
    await settledWithin(resumeMs, postCopy.landing);
  }

  /** Called about once a second, because the source's last call may be lost or its agent may have restarted. */
  async poll(): Promise<void> {
    const { ownership, links, rpc } = this.#context;
    const view = ownership.guest(this.guest);
    const isWanted = view?.arrival?.ticket === this.ticket || (this.isPostCopy && view?.owned === true);
    if (!isWanted || links.isLost(this.from)) return this.end(false);
    const outcome = await rpc.call(this.from, "outcome", { id: this.id }).catch(() => undefined);
    if (outcome !== undefined && outcome.guest !== "moving") await this.end(false);
  }

  /** Ends the arrival and cleans up. Never rejects. @param failed whether the source is known to keep the guest */
  end(failed: boolean): Promise<void> {
    if (failed) this.#reportEnded(true);
    this.#ending ??= this.#end()
      .catch((error: unknown) =>
        this.#warn(`the incoming copy of ${this.guest} could not be removed: ${reasonOf(error)}`),
      )
      .finally(() => {
        this.#isOver = true;
      });
    return this.#ending;
  }

  async #prepare({
    terms,
    disks,
    history,
    policy,
    pending,
    ...offer
  }: CallRequest<"prepare">): Promise<CallResponse<"prepare">> {
    const { config, links, ownStarts, startCheck, metadata } = this.#context;
    const mover = await openMover(this.#context, this.guest);
    this.#mover = mover;
    await this.#makeDisks(
      mover,
      disks.filter(({ target }) => terms.copied.includes(target)),
    );
    const endpoint = await links.admit(this.id, this.from, await mover.sockets());
    const direct = terms.direct && (await links.direct.reserve(this.id));
    this.#requireOpen();
    for (const domain of startCheck.leftovers(this.guest).superseded) await metadata.removeDefinition(domain);
    // Forget the definition applied during the guest's last stay here. It would make a policy change that the source
    // applied long ago look new, and move the disks back.
    const [uuid, applied] = [uuidIn(offer.definition ?? ""), new AppliedDefinitions(config)];
    if (uuid !== "") applied.forget(uuid);
    const onDefined = async () => {
      if (policy !== undefined) applied.put(uuid, policy);
      if (history !== undefined) await metadata.installHistory(this.guest, history, "replace");
    };
    this.#receiving = await ownStarts.during(this.guest, () => mover.prepare(terms, { ...offer, onDefined }, direct));
    if (policy !== undefined && pending !== undefined)
      applied.put(uuid, { ...policy, running: { ...pending, run: this.#receiving.run ?? -1 } });
    return { ticket: this.ticket, cookie: this.#receiving.cookie, door: endpoint, direct };
  }

  async #makeDisks(mover: MigrationDriver, disks: readonly OfferedDisk[]): Promise<void> {
    if (disks.length === 0) return;
    const paths = disks.map(({ path }) => path);
    for (const path of paths)
      if (await imageAt(path)) throw new AgentError("OPERATION_INVALID", `${path} already exists`);
    const { id, guest, ticket, from: peer } = this;
    const record = this.#context.startCheck.recordOf(guest);
    const run = record && { host: record.host, epoch: record.epoch };
    await this.#context.ledger.put({
      id,
      guest,
      peer,
      ticket,
      run,
      paths,
      targets: disks.map(({ target }) => target),
      side: "arriving",
      at: new Date().toISOString(),
    });
    for (const disk of disks) {
      await markUnfinished(disk.path, `Unfinished copy of a disk of ${guest}. The original is on ${peer}.`);
      await mover.createDisk({ ...disk, backing: [] });
      this.#made.push(disk.path);
      this.#watches.push(await watchWrites(disk.path));
      await syncDirectoryAsync(dirname(disk.path));
    }
  }

  async #finish(cookie: string, run: boolean): Promise<void> {
    this.#requireOpen();
    if (this.#receiving === undefined)
      throw new AgentError("OPERATION_INVALID", "no incoming migration is waiting for the guest");
    const last = await this.#receiving.finish(cookie, run);
    // QEMU checks its own flushes, but makes none for a disk with `cache='unsafe'`.
    await Promise.all(this.#watches.map((watch) => watch.flush()));
    // A cleanup that has begun removes the disks, so the source must not be told that they are complete.
    this.#requireOpen();
    this.cookie = last;
  }

  async #end(): Promise<void> {
    const { links } = this.#context;
    await this.#preparing;
    for (const watch of this.#watches) watch[Symbol.dispose]();
    await links.close(this.id);
    const isBroken = this.#mover !== undefined && this.cookie === undefined;
    if (this.isPostCopy) this.#warn(`${this.guest} lost the rest of its memory in post-copy, and restarts`);
    this.#reportEnded(isBroken);
    try {
      if (isBroken && this.#receiving !== undefined) await this.#mover?.destroy();
    } finally {
      await this.#mover?.close();
    }
    if (isBroken) await removeCopies(this.#made);
  }

  #requireOpen(): void {
    if (this.#ending !== undefined) throw new AgentError("ABORTED", "the guest is no longer expected");
  }

  #reportEnded(failed: boolean): void {
    this.#context.protocol.handle({ kind: "arrival-over", guest: this.guest, ticket: this.ticket, failed });
  }

  #warn(text: string): void {
    this.#context.eventLog.write({ level: "warning", code: "MOVE_FAILED", guest: this.guest, text });
  }
}
