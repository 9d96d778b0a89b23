import type { Configuration, HostId, OperatorCommand, Voter } from "@berth/claims";
import type { MemberDocument } from "@berth/p2p/member-document";
import { chooseVoters } from "./voter-choice.ts";

/** How long a choice must stay the same before it is applied. Hosts that start together become reachable one by one. */
const settleMs = 3_000;
/** Requests are spaced out, because a change copies registers to all new voters and may conflict with another. */
const pauseMs = 15_000;

export interface VoterManagerDependencies {
  readonly members: () => MemberDocument;
  readonly config: () => Configuration;
  readonly up: () => ReadonlySet<HostId>;
  /** The hosts whose guests a change would restart. It waits for their agents. @default none */
  readonly standbys?: (() => readonly HostId[]) | undefined;
  readonly operate: (command: OperatorCommand) => void;
  readonly onChange: (text: string) => void;
}

/** Requests a change of voters when the member list calls for one. Runs on hosts with the fleet key. */
export class VoterManager {
  readonly #deps: VoterManagerDependencies;
  #choice = "";
  #sinceMs = 0;
  #notBeforeMs = 0;

  constructor(deps: VoterManagerDependencies) {
    this.#deps = deps;
  }

  /** `nowMs` is monotonic. */
  tick(nowMs: number): void {
    const { members, config, up, operate, onChange } = this.#deps;
    const voters = chooseVoters({ members: members(), config: config(), up: up() });
    const choice = voters === undefined ? "" : voters.map(({ voter }) => voter).join();
    if (choice !== this.#choice) {
      this.#choice = choice;
      this.#sinceMs = nowMs;
    }
    if (voters === undefined || nowMs - this.#sinceMs < settleMs || nowMs < this.#notBeforeMs) return;
    this.#notBeforeMs = nowMs + pauseMs;
    const change = `the voters from ${names(config().voters)} to ${names(voters)}`;
    const standbys = this.#deps.standbys?.().join(", ") ?? "";
    if (standbys !== "") {
      onChange(`not changing ${change} until the agent on ${standbys} is back, because its guests would restart`);
      return;
    }
    onChange(`changing ${change}`);
    operate({ kind: "change-voters", voters });
  }
}

function names(voters: readonly Voter[]): string {
  return voters.map(({ host }) => host).join(", ");
}
