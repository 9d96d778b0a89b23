import type { ReplicaKeeperPorts } from "@berth/records/replicas/replica-keeper";
import type { LoopFlaws } from "../host/builds.ts";

type KeeperPorts = Pick<ReplicaKeeperPorts<unknown>, "guest" | "startCheck">;

/** Returns those ports of the replica keeper that a flaw makes violate their contract. */
export function flawedKeeperPorts(ports: KeeperPorts, flaws: LoopFlaws): Partial<KeeperPorts> {
  return {
    ...(flaws.marksUnclaimed === true && {
      guest(guest) {
        const view = ports.guest(guest);
        return view && { ...view, owned: true };
      },
    }),
    // The keeper needs no proof of a start that it believes waived. The start check still refuses known obstacles.
    ...(flaws.trustsSecondary === true && {
      startCheck: {
        recordOf: (guest) => ports.startCheck.recordOf(guest),
        waiver: () => "it appears to be in sync",
        enforce: (guest, verdict) => ports.startCheck.enforce(guest, verdict),
      },
    }),
  };
}
