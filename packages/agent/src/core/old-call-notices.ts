/**
 * Translates between `job-call` and the notices `move-call` and `order`, whose errors have no code and no remedy.
 * @until 0.7.0: release 0.5.0 sends and serves some calls only on those notices.
 */
import type { HostId } from "@berth/claims";
import type { AgentNotice } from "@berth/p2p/agent-notice";
import type { PeerNetwork } from "@berth/p2p/peer-network";
import { levelOf } from "@berth/p2p/transport/protocol-names";
import { conditionOf, reasonOf } from "@berth/runtime/agent-error";
import type { CallTable } from "./call-table.ts";
import { type Rpc, type RpcNetwork, unknownCall } from "./rpc.ts";
import type { NoticeHandlers, NoticeOf } from "./service.ts";

/** The name on `move-call` of each call that it carries. On `job-call`, three of those names mean calls about jobs. */
const oldNames: ReadonlyMap<string, string> = new Map([
  ...Object.entries({ startMoves: "start", cancelMove: "cancel", listMoves: "list" }),
  ...`plan examine knock knockDirect prepare finish landed drop forgetCheckpoints defineCheckpoint outcome follow
    signPolicy probePorts planTask snapshots exportGuest guestDetails hostHas keptDisks imageUsers inspectImage
    inspectDirectory inspectLink inspectShutdown retryLiveChanges`
    .split(/\s+/)
    .map((name) => [name, name] as const),
]);

/** A peer whose hello has not arrived gets the old notices too, because both releases serve them. */
export function withOldNotices(network: RpcNetwork & Pick<PeerNetwork, "members">): RpcNetwork {
  const isOld = (host: HostId) =>
    levelOf(network.members().find(({ member }) => member.hostId === host)?.features ?? []) < 6;
  return {
    self: network.self,
    onPeerUp: (listener) => network.onPeerUp(listener),
    onPeerDown: (listener) => network.onPeerDown(listener),
    sendNotice(host, notice) {
      const old = notice.kind === "job-call" ? oldRequest(notice) : undefined;
      return network.sendNotice(host, old !== undefined && isOld(host) ? old : notice);
    },
  };
}

function oldRequest({ id, call, body }: NoticeOf<"job-call">): AgentNotice | undefined {
  if (call === "order") return { kind: "order", id, ...(body as Pick<NoticeOf<"order">, "command" | "operator">) };
  const oldName = oldNames.get(call);
  return oldName === undefined ? undefined : { kind: "move-call", id, call: oldName, body };
}

export function oldNoticeHandlers(
  network: RpcNetwork,
  rpc: Pick<Rpc<CallTable>, "serve" | "handlers">,
): NoticeHandlers {
  const refusalOf = (error: unknown) => ({ refusal: reasonOf(error).slice(0, 1_000) });
  const receive = (from: HostId, { id, body, refusal, condition }: Omit<NoticeOf<"move-answer">, "kind">) => {
    const failure = refusal === undefined ? undefined : { code: "OPERATION_INVALID", message: refusal, condition };
    rpc.handlers["job-answer"]?.(from, { kind: "job-answer", id, body, failure });
  };
  return {
    async "move-call"(from, { id, call, body }) {
      const [name] = [...oldNames].find(([, oldName]) => oldName === call) ?? [];
      const payload = await (name === undefined ? Promise.reject(unknownCall(call)) : rpc.serve(from, name, body)).then(
        (result) => ({ body: result }),
        (error: unknown) => {
          const condition = conditionOf(error);
          return { body: null, ...refusalOf(error), ...(condition && { condition }) };
        },
      );
      network.sendNotice(from, { kind: "move-answer", id, ...payload });
    },
    async order(from, { id, command, operator }) {
      const payload = await rpc.serve(from, "order", { command, operator }).then(() => ({}), refusalOf);
      network.sendNotice(from, { kind: "order-answer", id, ...payload });
    },
    "move-answer": receive,
    "order-answer": (from, notice) => receive(from, { ...notice, body: {} }),
  };
}
