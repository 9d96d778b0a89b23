import type { AgentClient } from "@berth/agent/api/client";
import { CliError } from "./cli-error.ts";
import type { ResourceKind } from "./resource-name.ts";

export async function knownNames(client: AgentClient, kind: ResourceKind): Promise<readonly string[]> {
  const { items } = await client.list(`${kind}s`);
  return items.map(({ name }) => name);
}

/** Adds the known names to a NOT_FOUND error of `work`, so that one can be suggested. @throws CliError NOT_FOUND */
export async function withKnownNames<T>(
  work: Promise<T>,
  client: AgentClient,
  { kind, name }: { readonly kind: ResourceKind; readonly name: string },
): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof Error) || !("code" in error) || error.code !== "NOT_FOUND") throw error;
    const unknown = { word: name, known: await knownNames(client, kind) };
    throw new CliError("NOT_FOUND", error.message, { cause: error, unknown });
  }
}
