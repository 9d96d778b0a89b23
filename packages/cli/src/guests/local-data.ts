import type { AgentClient } from "@berth/agent/api/client";

/** The guests that are off and could start on no other host, because their disks are on this one. */
export async function guestsWithDataOnlyOn(host: string, client: AgentClient): Promise<readonly string[]> {
  return (await client.list("guests")).items.flatMap(({ name, data_only_on }) => (data_only_on === host ? name : []));
}
