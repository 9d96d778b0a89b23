import { backupQuerySchema, listBackups } from "../commands/backups/backup-list.ts";
import { envelope } from "../status/items/envelope.ts";
import { RefusedRequest } from "./api-failure.ts";
import { operatorRefusal } from "./operator-rights.ts";
import { type Route, type RouteContext, route } from "./route.ts";

function servicesOf({ agent }: RouteContext) {
  if (agent.backups === undefined)
    throw new RefusedRequest(404, "NOT_FOUND", "this agent has no backups", { condition: "ROUTE_UNKNOWN" });
  return { backups: agent.backups, self: (agent.rollout?.() ?? agent.snapshot()).self };
}

export const backupRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/backups/guests",
    permission: "observer",
    summary: "the promised guests by priority, each with the reason if it gets no backups",
    responses: { 200: "BackupCoverageList" },
    handle(context) {
      const { backups, self } = servicesOf(context);
      return envelope("BackupCoverageList", self, backups.coverage());
    },
  }),
  route({
    method: "GET",
    path: "/v1/former-guests",
    permission: "admin",
    summary: "the guests that policy no longer promises, and whose disks or backups remain",
    responses: { 200: "FormerGuestList" },
    async handle(context) {
      const { self } = servicesOf(context);
      return envelope("FormerGuestList", self, (await context.agent.formerGuests?.()) ?? []);
    },
  }),
  route({
    method: "POST",
    path: "/v1/backups/list",
    permission: "operator",
    summary: "the backups of a guest, or the last one of each; reads the directory and changes nothing",
    schema: backupQuerySchema,
    responses: { 200: "BackupList" },
    async handle(context, query) {
      // The agent would open any directory as root.
      if (context.granted !== "admin" && (query.from ?? query.fleet) !== undefined) throw operatorRefusal();
      const { backups, self } = servicesOf(context);
      return envelope("BackupList", self, await listBackups(backups, query));
    },
  }),
];
