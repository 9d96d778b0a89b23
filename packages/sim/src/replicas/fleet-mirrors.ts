import { run, unwrap } from "@berth/records/task";
import type { Machine } from "../host/machine.ts";
import type { Oracle } from "../oracle/oracle.ts";
import { ReplicaOracle } from "../oracle/replicas.ts";
import { Prng } from "../time/prng.ts";
import type { Fleet } from "../world/fleet.ts";
import { type HandlerRequest, type HandlerResult, Mirror } from "./mirror.ts";

export function createMirrors(fleet: Fleet, oracle: Oracle): Mirror[] {
  return fleet.spec.guests.flatMap(({ name, replicas, runsAlreadyOn }) => {
    if (replicas === undefined) return [];
    const mirror = new Mirror(name, replicas, {
      queue: fleet.queue,
      random: Prng.stream(fleet.spec.seed, `mirror ${name}`),
      isAwake: (node) => fleet.machineAt(node).powered && !fleet.machineAt(node).frozen,
      reaches: (from, to) => fleet.network.reaches(from, to),
      executes: (node) =>
        oracle.executions
          .copiesOf(name)
          .some(
            (copy) =>
              copy.node === node &&
              (copy.exemption !== "wake-up" ||
                oracle.claims.owner(name)?.value.owner === fleet.machineAt(node).identity),
          ),
      fencePeer: (node) => askAgent(fleet.machineAt(node), name),
      log: (node, text) => fleet.log(fleet.machineAt(node).name, `replica of ${name} ${text}`),
      lost: (text) => oracle.report("LOST_WRITE", text),
    });
    for (const replica of mirror.replicas) {
      replica.isPrimary = runsAlreadyOn.includes(replica.node);
      fleet.machineAt(replica.node).hypervisor.canOpen.set(name, () => replica.isPrimary);
      fleet.machineAt(replica.node).onPowerOff.push(() => mirror.powerOff(replica.node));
    }
    oracle.replicas.set(name, new ReplicaOracle(mirror, oracle.claims, () => oracle.data.get(name)?.records ?? []));
    return [mirror];
  });
}

/** Like `berth mark-replica`, the handler waits for a stopped agent, and asks again if there is none or it exits. */
function askAgent({ agent }: Machine, resource: string): HandlerRequest {
  const keeper = agent?.records?.replicas;
  if (agent === undefined || keeper === undefined) return () => "pending";
  let result: HandlerResult | undefined;
  agent.whenAwake(() =>
    run(keeper.fencePeer(resource), (outcome) => {
      result = unwrap(outcome).kind;
    }),
  );
  return () => result ?? (agent.alive ? undefined : "pending");
}
