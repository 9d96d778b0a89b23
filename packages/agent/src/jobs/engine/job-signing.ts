/**
 * Decides who may change the policy through a job. A client proves with a token that it can read the state directory,
 * as it must to push a policy itself. An origin with the fleet key then signs the job's edits, so that any signer can
 * push them later. All other jobs depend on `sign_for_members`.
 */
import { hash, randomBytes, timingSafeEqual } from "node:crypto";
import type { HostId } from "@berth/claims";
import { isSignedBy, signText } from "@berth/fleet/membership/fleet-key";
import { fleetKeyOf } from "@berth/fleet/membership/fleet-ledger";
import { policyTokenPath } from "@berth/fleet/store/jobs-path";
import { canonicalJson } from "@berth/p2p/canonical-json";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { writeFileAtomicallyAsync } from "@berth/runtime/state/atomic-file";
import type { FleetAccess } from "../../commands/fleet-access.ts";
import type { Right } from "../../commands/guest-command.ts";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { Caller } from "../../core/rpc.ts";
import type { RolloutController } from "../../rollout/rollout-controller.ts";
import type { PushedPolicy } from "../../status/items/job-items.ts";
import { reachabilityByHost } from "../../status/views/reachability.ts";
import { EditPusher } from "./edit-pusher.ts";
import type { jobCalls } from "./job-calls.ts";
import { asPassing, type GuestJob, jobSchema } from "./job-schema.ts";
import { grantLifetimeMs, type JobStore } from "./job-store.ts";
import type { JobPusher } from "./policy-steps.ts";

interface Dependencies extends Pick<HostContext, "agent" | "config" | "home"> {
  readonly membership: Membership;
  readonly fleet: FleetAccess;
  readonly rpc: Caller<typeof jobCalls>;
  readonly rollout: Pick<RolloutController, "refresh">;
  readonly jobStore: Pick<JobStore, "learn">;
}

export class JobSigning implements JobPusher {
  readonly #deps: Dependencies;
  readonly #pusher: EditPusher;
  readonly token = randomBytes(32).toString("hex");
  #hasWrittenToken = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#pusher = new EditPusher(deps.config, deps.fleet, deps.rollout);
    deps.rpc.register({
      mayPush: (from, { job }) => this.#requireEntitled(from, job).then(() => ({})),
      push: async (from, { job }) => {
        await this.#requireEntitled(from, job);
        await this.#requireCurrent(job);
        return this.#pusher.push(job);
      },
      findPush: async (_from, { job }) => {
        await this.#requireCurrent(job);
        return { pushed: await this.#pusher.find(job) };
      },
    });
  }

  /** A full state disk must not keep the agent from starting, so each refused client causes another attempt. */
  async start(): Promise<void> {
    if (this.#hasWrittenToken) return;
    this.#hasWrittenToken = await writeFileAtomicallyAsync(policyTokenPath(this.#deps.home.stateDir), this.token).then(
      () => true,
      () => false,
    );
  }

  /** For a change of policy, returns the host that signs if this one lacks the key. @throws AgentError NOT_AUTHORISED */
  async authorize(token = "", right: Right = "policy"): Promise<HostId | undefined> {
    if (right === "socket") return undefined;
    if (timingSafeEqual(hash("sha256", token, "buffer"), hash("sha256", this.token, "buffer")))
      return right === "policy" ? this.#pusher.signer() : undefined;
    await this.start();
    throw new AgentError(
      "NOT_AUTHORISED",
      `this command ${right === "policy" ? "changes the policy" : "can destroy the data on a disk"}, for which access to the socket is not enough`,
      {
        remedy: `Run it as root. A client of the API sends the contents of ${policyTokenPath(this.#deps.home.stateDir)} as policy_token.`,
      },
    );
  }

  grant(job: GuestJob): string {
    const { home, membership } = this.#deps;
    return signText(grantText(job), fleetKeyOf(home.stateDir, membership.members));
  }

  async choose(job: GuestJob): Promise<HostId> {
    const snapshot = await this.#deps.fleet.snapshot();
    const hosts = reachabilityByHost(snapshot);
    const signers = [...hosts.keys()].filter((host) => snapshot.troubles?.get(host)?.signs === true);
    const reasons: string[] = [];
    for (const host of new Set([job.origin, ...signers, snapshot.self])) {
      try {
        await this.#deps.rpc.call(host, "mayPush", { job });
        return host;
      } catch (error) {
        if (host === job.origin || signers.includes(host)) reasons.push(reasonOf(error));
      }
    }
    throw new AgentError("NOT_AUTHORISED", `it needs a signer for the policy (${reasons.join("; ")})`);
  }

  push(host: HostId, job: GuestJob): Promise<PushedPolicy> {
    return this.#deps.rpc.call(host, "push", { job });
  }

  async find(host: HostId, job: GuestJob): Promise<PushedPolicy | undefined> {
    const unknown = (error: unknown) =>
      asPassing(`it needs the signer, which may have signed the deletion: ${reasonOf(error)}`);
    return (
      (await this.#pusher.stored(job)) ?? (await this.#deps.rpc.call(host, "findPush", { job }).catch(unknown)).pushed
    );
  }

  async #requireEntitled(from: HostId, job: GuestJob): Promise<void> {
    const { agent, home, membership } = this.#deps;
    const { members, fleetKey } = membership.members;
    const hasKey = (await this.#pusher.signer()) === undefined;
    const isGranted =
      job.grant !== undefined &&
      Date.now() - job.createdMs < grantLifetimeMs &&
      isSignedBy(grantText(job), job.grant, fleetKey);
    const runsGuests = members.some(({ hostId, hypervisor }) => hostId === from && hypervisor);
    if (isGranted || (runsGuests && (!hasKey || agent.signForMembers))) return;
    throw new AgentError(
      "NOT_AUTHORISED",
      `${home.self} signs only the jobs that a signer has accepted within a week, unless \`sign_for_members\` is set`,
    );
  }

  /** Refuses a delayed call of a former runner, whose successor may have been told that nothing was pushed. */
  async #requireCurrent(job: GuestJob): Promise<void> {
    if (!(await this.#deps.jobStore.learn(job)))
      throw new AgentError("OPERATION_FAILED", "another host has taken the job over");
  }
}

function grantText(job: GuestJob): string {
  const { id, createdMs, guests, steps, command, operator, origin, afterPolicy } = jobSchema.parse(
    JSON.parse(JSON.stringify(job)),
  );
  return canonicalJson([
    "berth-job-1",
    id,
    createdMs,
    guests,
    command,
    operator,
    origin,
    afterPolicy,
    steps.map(({ edit }) => edit ?? null),
  ]);
}
