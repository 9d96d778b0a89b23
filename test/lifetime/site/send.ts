import type { Exit } from "../../support/fleet/client.ts";
import type { Model } from "../oracle/model.ts";
import { lineOf, type Step, situationOf } from "../steps/step.ts";
import type { Site } from "./site.ts";

/** Sends a step's command through the CLI or the API. */
export async function send(site: Site, step: Step, model: Model, isDryRun: boolean): Promise<Exit> {
  const { kind, terminal, via } = step;
  const situation = situationOf(step, model);
  if (via === "berth") {
    const line = `${lineOf(step).replace(/ \(.*\)$/, "")} ${kind.more?.({ ...situation, site }) ?? ""}`.trim();
    return site.berth(terminal, isDryRun ? line.replace(/ -- |$/, " --dry-run$&") : line);
  }
  const common = { operator: "ops", dry_run: isDryRun };
  return kind.job
    ? site.api(terminal, "/v1/jobs", {
        ...common,
        command: kind.job(situation),
        policy_token: await site.policyToken(terminal),
      })
    : site.api(terminal, "/v1/operate", { ...common, ...kind.operation?.(situation), strict: true });
}
