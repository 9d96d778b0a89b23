import type { Command } from "commander";
import { addConfirmOption, type ConfirmOptions } from "../core/confirm.ts";
import { addOutputOptions, outputChoice } from "../core/options.ts";
import { parsePeriod } from "../core/period.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { awaitMemberList } from "../membership/await-member-list.ts";
import { addFleetOptions, type FleetOptions, stateDirOf } from "../membership/fleet-options.ts";
import { defineKeyCopies } from "../membership/key-commands.ts";
import { removeMember } from "../membership/member-commands.ts";
import { type ForceOptions, recordDone } from "../membership/preconditions.ts";
import { readToken } from "../membership/token-input.ts";
import type { ListView } from "../output/list-view.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { version } from "../version.ts";

interface RotateOptions extends FleetOptions, OutcomeOptions {
  readonly hostKey?: string;
  readonly wait: string;
}

export function define(command: Command, session: Session): void {
  addFleetOptions(addOutputOptions(command.command("show")))
    .summary("show the keys of this host and its fleet")
    .description("Shows public keys and fingerprints. No secret is printed.")
    .action((options: FleetOptions & OutputChoice) => show(options, session));
  addFleetOptions(addOutcomeOption(command.command("rotate")))
    .summary("replace the fleet key")
    .description(
      "Replaces the fleet key. The old key signs the new one, so members accept it. Open tokens are revoked.",
    )
    .option(
      "--host-key <token>",
      "rotate this host's key instead, with a token from `berth token create --for`; `-` reads it from stdin",
    )
    .option("--wait <time>", "how long to try to reach the host that created the token", "60s")
    .action((options: RotateOptions) => rotate(options, session));
  addFleetOptions(
    addOutcomeOption(
      addConfirmOption(command.command("revoke").argument("<host>", "the host whose key is compromised")),
    ),
  )
    .summary("remove a host immediately because its key is compromised")
    .description("Removes a host immediately, even if it owns guests: its key can no longer open a connection.")
    .requiredOption("--reason <text>", "reason, for the audit trail")
    .option("--operator <name>", "operator name for the audit trail (default: the current user)")
    .action((host: string, options: FleetOptions & OutcomeOptions & ForceOptions & ConfirmOptions) =>
      removeMember(host, { ...options, force: true, act: "keys revoke" }, session),
    );
  defineKeyCopies(command, session);
}

interface KeyRow {
  readonly name: string;
  readonly fingerprint: string;
  readonly where: string;
}

const keyView: ListView<KeyRow> = {
  kind: "KeyList",
  columns: [
    { title: "KEY", cell: ({ name }) => name },
    { title: "HERE", cell: ({ where }) => where },
    { title: "FINGERPRINT", cell: ({ fingerprint }) => fingerprint },
  ],
  name: ({ name }) => name,
  json: ({ name, where, fingerprint }) => ({ name, here: where, fingerprint }),
};

async function show(options: FleetOptions & OutputChoice, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  const { openFleetHome } = await import("@berth/fleet/membership/fleet-home");
  const { fleetKeyHash, loadFleetKey } = await import("@berth/fleet/membership/fleet-key");
  const { networkKeyHash } = await import("@berth/fleet/membership/network-key-file");
  const { loadHostKey } = await import("@berth/p2p/identity/host-key");
  const { fleet, self, members } = openFleetHome(stateDir);
  const network = networkKeyHash(stateDir);
  const held = loadFleetKey(stateDir)?.publicKey;
  const rows: KeyRow[] = [
    { name: `host ${self}`, where: "yes", fingerprint: (await loadHostKey(stateDir)).peerId },
    {
      name: `fleet ${fleet}`,
      where: held === members.fleetKey ? "yes" : "public part",
      fingerprint: `sha256:${fleetKeyHash(members.fleetKey)}`,
    },
    ...(network === undefined ? [] : [{ name: "private network", where: "yes", fingerprint: `sha256:${network}` }]),
  ];
  await session.list(keyView, rows, outputChoice(options), {
    asSeenBy: self,
    extra: { rotations: members.rotations.length },
  });
  if (held !== undefined && held !== members.fleetKey)
    session.note(
      "This host's copy of the fleet key is obsolete: the key was rotated elsewhere. Install the new one with `berth fleet key import FILE`.",
    );
}

async function rotate(options: RotateOptions, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  if (options.hostKey !== undefined) {
    const { rekeyHost } = await import("@berth/fleet/membership/join-fleet");
    const { self } = await rekeyHost(stateDir, {
      token: await readToken(options.hostKey, session),
      release: version,
      nowMs: session.terminal.nowMs,
      waitMs: parsePeriod("--wait", options.wait) * 1_000,
    });
    await recordDone("keys rotate --host-key", {}, options, session);
    session.note(`${self} has a new key; the old one is no longer accepted. Start its agent again.`);
    const outcome = { act: "keys rotate", target: `host/${self}`, outcome: "done" } as const;
    return printOutcomes([outcome], options, session, self);
  }
  const { rotateFleetKey } = await import("@berth/fleet/membership/fleet-ledger");
  const { fleetKeyHash } = await import("@berth/fleet/membership/fleet-key");
  const { fleet, fleetKey } = await rotateFleetKey(stateDir, session.terminal.nowMs());
  const fingerprint = `sha256:${fleetKeyHash(fleetKey)}`;
  await recordDone("keys rotate", { reason: fingerprint }, options, session);
  session.note(`Fleet ${fleet} has a new key, ${fingerprint}. Open tokens are revoked.`);
  session.note("Copies of the old key are obsolete: export new ones with `berth fleet key export FILE`.");
  await resignPolicy(stateDir, session);
  await awaitMemberList(options, session);
  const outcome = { act: "keys rotate", target: `fleet/${fleet}`, outcome: "done", details: { fingerprint } } as const;
  await printOutcomes([outcome], options, session);
}

/** A host that returns later rejects signatures of the old fleet key. */
async function resignPolicy(stateDir: string, session: Session): Promise<void> {
  const { newestDocument, newestForAll } = await import("@berth/host-policy/rollout/policy-history");
  const newest = newestDocument(stateDir);
  if (newest === undefined) return;
  const { pushPolicy } = await import("@berth/host-policy/rollout/policy-push");
  const { entry, bundle, digest, first, by } = newest;
  const pusher = { by, nowMs: session.terminal.nowMs() };
  // During a trial, the fleet-wide policy keeps its number, so that the trial host does not switch back to it.
  const forAll = first === undefined ? undefined : newestForAll(stateDir);
  if (forAll !== undefined) await pushPolicy(stateDir, { ...pusher, by: forAll.by }, () => forAll);
  const { number } = await pushPolicy(stateDir, pusher, () => ({ entry, bundle, digest, first }));
  session.note(`Policy ${newest.number} was re-signed as number ${number}.`);
}
