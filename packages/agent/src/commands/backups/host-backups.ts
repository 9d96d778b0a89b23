/** The backups of the fleet's machines in the backup directory: what `berth fleet backup` saves, sealed. */
import { createPublicKey, hash } from "node:crypto";
import { collectHostFiles, type HostFiles } from "@berth/fleet/membership/host-backup";
import { verifyMembers } from "@berth/fleet/membership/member-signing";
import { readFollowed } from "@berth/host-policy/rollout/followed-policy";
import { privateKeyOf } from "@berth/p2p/identity/ed25519";
import { hostKeyFile, publicKeyOfPeer } from "@berth/p2p/identity/host-key";
import type { MemberDocument } from "@berth/p2p/member-document";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { BackupDirectory } from "@berth/storage/backups";
import * as z from "zod";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { Service } from "../../core/service.ts";
import type { BackupStore } from "./backup-store.ts";
import { messageKey, type RecoveryKey, seal, sealedDataSchema, sourceFolder, unseal } from "./recovery-key.ts";

interface Dependencies extends Pick<HostContext, "home" | "ownership" | "eventLog"> {
  readonly membership: Membership;
  readonly backups: Pick<BackupStore, "plan" | "directory">;
  readonly configFile?: string | undefined;
}

const fileSchema = z.object({
  format: z.literal("berth-sealed-host-backup"),
  version: z.literal(1),
  at: z.string(),
  sealed: sealedDataSchema,
});

const keptPerHost = 10;
/** Collecting reads every record, so a burst of changes causes only one backup. */
const pausesMs = { afterChange: 30_000, otherwise: 600_000 };

export class HostBackups implements Service {
  readonly tickMs = 2_000;
  readonly #deps: Dependencies;
  #last = { plan: undefined as unknown, ms: 0, digest: "", problem: "" };
  #mayHaveChanged = false;
  #isSaving = false;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  onChanged(): void {
    this.#mayHaveChanged = true;
  }

  onMembersChanged(): void {
    this.onChanged();
  }

  tick(): void {
    const { backups, ownership, membership } = this.#deps;
    const { plan } = backups;
    if (plan === undefined || this.#isSaving || membership.isRemoved) return;
    const pauseMs = pausesMs[this.#mayHaveChanged || this.#last.problem ? "afterChange" : "otherwise"];
    if (plan === this.#last.plan && performance.now() - this.#last.ms < pauseMs) return;
    // A machine that was just restored, or is cut off, must not displace the backups from which a fleet is rebuilt.
    const { leaseRemainingMs, voter } = ownership.standing();
    if (leaseRemainingMs > 0 || voter?.active === true) void this.#save(plan);
  }

  async #save(plan: NonNullable<BackupStore["plan"]>): Promise<void> {
    const { home, backups, ownership, eventLog, configFile } = this.#deps;
    const before = this.#last;
    [this.#isSaving, this.#mayHaveChanged] = [true, false];
    let outcome = { digest: "", problem: "" };
    try {
      const directory = backups.directory();
      const hasBackup = (await directory.hostBackups(home.self)).length > 0;
      const { at, files } = await collectHostFiles(home.stateDir, {
        nowMs: Date.now(),
        configFile,
        followsPush: typeof readFollowed(home.stateDir)?.path === "string",
        stops: ownership.stops().stops ?? [],
      });
      const text = JSON.stringify(files);
      outcome.digest = hash("sha256", text);
      if (!hasBackup || plan !== before.plan || outcome.digest !== before.digest) {
        const sealed = seal(text, plan.publicKey, ["host", home.self]);
        const file = { format: "berth-sealed-host-backup", version: 1, at, sealed };
        await directory.writeHostBackup(home.self, `${JSON.stringify(file)}\n`, keptPerHost);
      }
    } catch (error) {
      outcome = { digest: "", problem: reasonOf(error) };
      // A witness need not have the directory, because a rebuilt fleet can get another one.
      const level = home.hypervisor ? "warning" : "info";
      if (outcome.problem !== before.problem)
        eventLog.write({ level, code: "BACKUP", text: `${home.self} cannot back itself up: ${outcome.problem}` });
    }
    this.#last = { plan, ms: performance.now(), ...outcome };
    this.#isSaving = false;
  }
}

/**
 * Returns the host's newest backup that the host itself has written. Every member can seal a file, so the backup must
 * contain the private key that the fleet's signed member list names.
 * @param onSkipped is told of each newer backup that cannot be used
 */
export async function readHostBackup(
  directory: string,
  key: RecoveryKey,
  host: string,
  onSkipped: (problem: string) => void,
): Promise<HostFiles> {
  const folder = new BackupDirectory(sourceFolder(directory, key));
  for (const name of await folder.hostBackups(host))
    try {
      const { at, sealed } = fileSchema.parse(JSON.parse(await folder.read(name)));
      const text = unseal(sealed, messageKey(key, sealed.ephemeral, ["host", host]));
      const files = z.record(z.string(), z.string()).parse(JSON.parse(text));
      requireAuthentic(files, key, host);
      return { fleet: key.fleet, host, at, files };
    } catch (error) {
      onSkipped(`${folder.path}/${name} is skipped: ${error instanceof AgentError ? error.message : "it is damaged"}`);
    }
  throw new AgentError("NOT_FOUND", `${folder.path} has no usable backup of ${host}`, {
    remedy: `Name the host with --host; \`ls ${folder.path}/hosts\` lists them.`,
  });
}

function requireAuthentic(files: Readonly<Record<string, string>>, key: RecoveryKey, host: string): void {
  const textOf = (name: string) => Buffer.from(files[name] ?? "", "base64").toString();
  const members: MemberDocument = JSON.parse(textOf("members.json"));
  const isSigned = verifyMembers(members, { fleet: key.fleet, pinnedKey: key.foundingKey }).ok;
  const { peerId = "" } = members.members.find(({ hostId }) => hostId === host) ?? {};
  const privateKey = privateKeyOf(Buffer.from(textOf(hostKeyFile).split(" ")[1] ?? "", "base64"));
  if (!isSigned || publicKeyOfPeer(peerId)?.equals(createPublicKey(privateKey)) !== true)
    throw new AgentError("NOT_AUTHORISED", `${host} has not written it`);
}
