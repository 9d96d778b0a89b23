import { oldestLevel } from "@berth/p2p/transport/protocol-names";
import { AgentError } from "@berth/runtime/agent-error";
import { backupPlanKey } from "@berth/runtime/config/backup-plan";
import {
  type FleetSetting,
  fleetSettingSchema,
  fleetValues,
  shutdownTimeoutKey,
} from "@berth/runtime/config/fleet-settings";
import * as z from "zod";
import { authoriseCallTo } from "../operations/check-request.ts";
import { requireLevel } from "../operations/member-checks.ts";
import { refuseExistingPool, requireUsablePool } from "../operations/setting-checks.ts";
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
    async handle(context) {
      const { self, members } = context.agent.snapshot();
      if (!members.members.some(({ hostId, hypervisor, role }) => hostId === self && hypervisor && role !== "observer"))
        throw new AgentError("ELSEWHERE", `${self} is a witness or an observer, and opens no pool`, {
          remedy: "Run it on a host that runs guests.",
        });
      return envelope("VolumeList", self, await servicesOf(context).pools.list(context.name));
    },
  }),
  route({
    method: "POST",
    path: "/v1/checks/pool",
    permission: "admin",
    summary: "each host's check of a pool that the fleet key has signed",
    schema: fleetSettingSchema,
    responses: { 200: "PoolCheckList" },
    handle: async (context, setting) => ({ items: await checkPool(context, setting) }),
  }),
  route({
    method: "POST",
    path: "/v1/settings",
    permission: "admin",
    summary: "a setting that the fleet key has signed; returns the hosts that lack it so far",
    schema: fleetSettingSchema.extend({
      anyway: z
        .boolean()
        .optional()
        .describe("Adds a pool, or sets backups up, although some hosts cannot use the storage."),
    }),
    responses: { 200: "SettingResult" },
    async handle(context, { anyway = false, ...setting }) {
      const { settings } = servicesOf(context);
      settings.requireAuthentic(setting);
      // A client repeats its request until all hosts have the setting.
      const warnings = settings.isNew(setting) ? await checkSetting(context, setting, anyway) : undefined;
      return { lacking: settings.put(setting), ...(warnings?.length && { warnings }) };
    },
  }),
];

function checkPool(context: RouteContext, setting: FleetSetting) {
  const snapshot = context.agent.snapshot();
  for (const { member } of snapshot.peers) authoriseCallTo(member.hostId, snapshot);
  return servicesOf(context).pools.check(setting);
}

async function checkSetting(context: RouteContext, setting: FleetSetting, anyway: boolean) {
  const { agent } = context;
  requireLevel(oldestLevel, "a change of the fleet's settings", agent.snapshot());
  // @until 0.7.0: a host of release 0.5.0 would ignore the setting, and power a guest off too early.
  if (setting.key === shutdownTimeoutKey && setting.value !== "null")
    requireLevel(6, `${shutdownTimeoutKey} for the fleet`, agent.snapshot());
  if (setting.key === backupPlanKey && setting.value !== "null") return agent.backups?.check(setting, anyway);
  const name = /^pools\.(.*)/s.exec(setting.key)?.[1];
  if (name === undefined || setting.value === "null") return;
  refuseExistingPool(name, poolItems(agent.snapshot()));
  // A value that this release cannot read may come from a later one. Hosts pass it on and log a warning.
  const { pool } = fleetValues([setting]).pools.get(name) ?? {};
  if (pool === undefined) return;
  requireUsablePool({ type: pool.type, source: `the pool ${name}` }, await checkPool(context, setting), anyway);
  // Another client may have added the pool while the hosts were checking it.
  if (servicesOf(context).settings.isNew(setting)) refuseExistingPool(name, poolItems(agent.snapshot()));
}
