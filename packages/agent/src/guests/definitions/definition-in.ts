import type { XmlResults } from "@berth/drivers/hypervisor";
import { AgentError } from "@berth/runtime/agent-error";

/**
 * Returns a domain's XML, or undefined if the domain is known to have no definition.
 *
 * @throws AgentError OPERATION_FAILED if the hypervisor refused the read, because the definition may then exist
 */
export function definitionIn({ texts, refused, withoutDefinition }: XmlResults, name: string): string | undefined {
  if (!refused.has(name) || withoutDefinition?.has(name) === true) return texts.get(name);
  throw new AgentError("OPERATION_FAILED", `the definition of ${name} cannot be read: ${refused.get(name)}`);
}
