import { redactJson } from "@berth/model";
import * as z from "zod";
import { type GuestCall, guestCalls } from "../guests/guest-calls.ts";
import { authoriseCallTo } from "../operations/check-request.ts";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { envelope } from "../status/items/envelope.ts";
import { knownGuests } from "../status/views/fleet-guests.ts";
import { RefusedRequest } from "./api-failure.ts";
import { whyRootOnly } from "./guest-call-rights.ts";
import { requireRoot, rootToken } from "./root-token.ts";
import { JsonText, type Route, route } from "./route.ts";

const patience = { maxAgeMs: 0, waitMs: 3_000 };

export const guestRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/details",
    permission: "observer",
    summary: "the size, use, disks and NICs of one guest or all; waits up to 3 s for their hosts",
    schema: z.object({ guest: z.string().min(1).max(256).optional() }),
    responses: { 200: "GuestDetailsList" },
    async handle({ agent }, { guest }) {
      const snapshot = agent.snapshot();
      const guests = guest === undefined ? [...knownGuests(snapshot).keys()] : [guest];
      const items = await agent.details?.of(guests, snapshot, { ...patience, readsAddresses: guest !== undefined });
      return envelope("GuestDetailsList", snapshot.self, items ?? []);
    },
  }),
  route({
    method: "POST",
    path: "/v1/guest-calls/HOST",
    permission: "admin",
    summary: "For `berth clone`, `snapshot` and the like: a call to the host that has the guest",
    schema: z.strictObject({
      call: z.enum(Object.keys(guestCalls) as GuestCall[]),
      request: z.looseObject({}),
      policy_token: rootToken,
    }),
    responses: { 200: "GuestCallResult" },
    async handle(context, { call, request, policy_token }) {
      const { agent, name: host } = context;
      authoriseCallTo(host, agent.rollout?.() ?? agent.snapshot());
      if (agent.guestTasks === undefined)
        throw new RefusedRequest(404, "NOT_FOUND", "this agent cannot work on guests");
      const { data, error } = guestCalls[call][0].safeParse(request);
      if (error !== undefined) throw new RefusedRequest(400, "OPERATION_INVALID", z.prettifyError(error));
      const reason = whyRootOnly(call, data);
      if (reason !== undefined) await requireRoot(context, policy_token, reason);
      // The text is not redacted. A definition must keep its passwords on its way into the policy.
      const reply = new JsonText(await agent.guestTasks.call(host, call, data as never));
      const exported = call === "exportGuest" && "guest" in data ? data.guest : undefined;
      if (exported !== undefined && isPromised(exported, agent.snapshot()) && redactJson(reply.text) !== reply.text)
        await requireRoot(
          context,
          policy_token,
          `policy already promises ${exported}, and this call reads its secrets`,
        );
      return reply;
    },
  }),
];

function isPromised(guest: string, snapshot: AgentSnapshot): boolean {
  const { promise, adverts = [] } = knownGuests(snapshot).get(guest) ?? {};
  const isGuarded = snapshot.policy.guarded.some(({ name }) => name === guest);
  return promise !== undefined || isGuarded || adverts.some(({ advert }) => advert.promised);
}
