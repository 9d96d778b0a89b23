import { parseXml, readMachine, readSwitch, type XmlElement } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";

/** Fixed capabilities in libvirt's format, which vSphere does not provide. */
export const capabilities = `<capabilities><host><cpu><arch>x86_64</arch></cpu></host>
<guest><os_type>hvm</os_type><arch name='x86_64'><domain type='vmware'/></arch></guest></capabilities>`;

/** @throws AgentError XML_INVALID */
export function readRoot(xml: string): XmlElement {
  const parse = parseXml(xml);
  if (parse.ok) return parse.root;
  throw new AgentError("XML_INVALID", `the XML cannot be read: ${parse.problem.message}`);
}

/** @throws AgentError XML_INVALID listing everything that vSphere cannot represent */
export function parseMachine(root: XmlElement, name?: string) {
  const { machine, errors } = readMachine(root);
  const problems = errors.map(({ message }) => message);
  if (machine.name === "" || machine.name.includes("/")) problems.push(`a guest cannot be called '${machine.name}'`);
  if (name !== undefined && machine.name !== name) problems.push(`the XML is of '${machine.name}', not of '${name}'`);
  if (problems.length === 0) return machine;
  throw new AgentError("XML_INVALID", problems.join(" "));
}

/** Parses a network definition into a virtual switch. @throws AgentError XML_INVALID */
export function parseSwitch(root: XmlElement) {
  const read = readSwitch(root);
  if (read.errors.length === 0) return read;
  throw new AgentError("XML_INVALID", read.errors.map(({ message }) => message).join(" "));
}
