import type { HostId } from "@berth/claims";
import { childrenNamed, descend, parseXml, type XmlElement } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import type { FenceDevice } from "@berth/runtime/config/fencing";
import { runFenceAgent } from "./fence-agent.ts";

interface ParameterSpec {
  readonly name: string;
  readonly obsoletes: string | undefined;
  readonly isRequired: boolean;
  readonly type: string | undefined;
  readonly options: readonly string[];
}

export interface AgentMetadata {
  readonly parameters: readonly ParameterSpec[];
  readonly actions: ReadonlySet<string>;
}

/** @throws AgentError */
export async function readAgentMetadata(device: FenceDevice, timeoutMs: number): Promise<AgentMetadata> {
  const parse = parseXml(await runFenceAgent(device, "", "metadata", timeoutMs));
  if (!parse.ok || parse.root.name !== "resource-agent")
    throw new AgentError("OPERATION_FAILED", `${device.name}: ${device.agent} prints no valid fence agent metadata`);
  const listed = (list: string, item: string) => childrenNamed(descend(parse.root, list) ?? parse.root, item);
  return {
    parameters: listed("parameters", "parameter").map(specOf),
    actions: new Set(listed("actions", "action").map(({ attributes }) => attributes.get("name") ?? "")),
  };
}

function specOf(parameter: XmlElement): ParameterSpec {
  const { attributes } = parameter;
  const content = descend(parameter, "content") ?? parameter;
  const isRequired = attributes.get("required") === "1" && attributes.get("deprecated") !== "1";
  return {
    name: attributes.get("name") ?? "",
    obsoletes: attributes.get("obsoletes"),
    isRequired: isRequired && !content.attributes.has("default"),
    type: content.attributes.get("type"),
    options: childrenNamed(content, "option").map((option) => option.attributes.get("value") ?? ""),
  };
}

/** Fence agents ignore unknown parameters, so a misspelled outlet or port would go unnoticed without this check. */
export function parameterFaults(device: FenceDevice, host: HostId, { parameters }: AgentMetadata): readonly string[] {
  const normal = (name = "") => name.replaceAll("-", "_");
  const given = Object.entries(device.hosts[host] ?? {});
  const wrong = given.flatMap(([name, value]) => {
    const spec = parameters.find((each) => normal(each.name) === normal(name));
    if (spec === undefined) return name === "nodename" ? [] : `its agent has no parameter ${name}`;
    const expected = typeof value === "string" ? expectedInstead(spec, value.toLowerCase()) : undefined;
    return expected === undefined ? [] : `${name} must be ${expected}`;
  });
  const names = new Set(["action", "nodename", ...given.map(([name]) => normal(name))]);
  const missing = parameters.filter(
    ({ name, obsoletes, isRequired }) => isRequired && !names.has(normal(name)) && !names.has(normal(obsoletes)),
  );
  return [...wrong, ...missing.map(({ name }) => `the parameter ${name} is missing`)];
}

function expectedInstead({ type, options }: ParameterSpec, value: string): string | undefined {
  if (type === "integer" || type === "second") return /^-?\d+$/.test(value) ? undefined : "a whole number";
  if (type === "boolean") return /^(?:[01]|yes|no|on|off|true|false)$/.test(value) ? undefined : "true or false";
  const isListed = options.length === 0 || options.some((option) => option.toLowerCase() === value);
  return isListed ? undefined : `one of ${options.join(", ")}`;
}
