import { fleetSettingSchema } from "@berth/runtime/config/fleet-settings";
import { envelope } from "../status/items/envelope.ts";
import { poolItems } from "../status/views/pools.ts";
import { RefusedRequest } from "./api-failure.ts";
import { type Route, type RouteContext, route } from "./route.ts";

function servicesOf({ agent: { pools, settings } }: RouteContext) {
  if (pools === undefined || settings === undefined)
    throw new RefusedRequest(404, "NOT_FOUND", "this agent has no fleet settings");
  return { pools, settings };
}

export const poolRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/pools",
    permission: "observer",
    summary: "pools and other shared stores, with their free space",
    responses: { 200: "PoolList" },
    handle({ agent }) {
      const snapshot = agent.snapshot();
      return envelope("PoolList", snapshot.self, poolItems(snapshot));
    },
  }),
  route({
    method: "GET",
    path: "/v1/pools/NAME/volumes",
    permission: "admin",
    summary: "the volumes of a pool; asks its storage",
    responses: { 200: "VolumeList" },
    handle: async (context) =>
      envelope("VolumeList", context.agent.snapshot().self, await servicesOf(context).pools.list(context.name)),
  }),
  route({
    method: "POST",
    path: "/v1/checks/pool",
    permission: "admin",
    summary: "each host's check of a pool that the fleet key has signed",
    schema: fleetSettingSchema,
    responses: { 200: "PoolCheckList" },
    handle: async (context, setting) => ({ items: await servicesOf(context).pools.check(setting) }),
  }),
  route({
    method: "POST",
    path: "/v1/settings",
    permission: "admin",
    summary: "a setting that the fleet key has signed; returns the hosts that lack it so far",
    schema: fleetSettingSchema,
    responses: { 200: "SettingResult" },
    handle: (context, setting) => ({ lacking: servicesOf(context).settings.put(setting) }),
  }),
];
