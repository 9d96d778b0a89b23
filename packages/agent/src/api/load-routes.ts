import * as z from "zod";
import { minutesPerDay } from "../load/load-history.ts";
import { loadList } from "../load/load-items.ts";
import { type Route, route } from "./route.ts";

export const loadRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/load",
    permission: "observer",
    summary: "what hosts and guests have used in the last `minutes`, by default 1; waits up to 3 s for the hosts",
    schema: z.object({ minutes: z.coerce.number().int().min(1).max(minutesPerDay).optional() }),
    responses: { 200: "LoadList" },
    handle({ agent }, { minutes = 1 }) {
      const snapshot = agent.snapshot();
      return (
        agent.load?.list(snapshot, minutes) ?? loadList(snapshot.self, minutes, { byHost: new Map(), missing: [] })
      );
    },
  }),
];
