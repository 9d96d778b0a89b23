import { childNamed, elementsOf, textOf, type XmlElement } from "@berth/domain-xml";
import { AgentError, type AgentErrorCode } from "@berth/runtime/agent-error";

export class VsphereFault extends AgentError {
  readonly fault: string;

  constructor(fault: string, text: string) {
    super(codes[fault] ?? "OPERATION_FAILED", text === "" || text === fault ? explain(fault) : `${text} (${fault})`);
    this.name = "VsphereFault";
    this.fault = fault;
  }
}

const codes: Readonly<Record<string, AgentErrorCode>> = {
  NotFound: "NOT_FOUND",
  ManagedObjectNotFound: "NOT_FOUND",
  InvalidPowerState: "OPERATION_INVALID",
  InvalidState: "OPERATION_INVALID",
  InvalidLogin: "HYPERVISOR_UNREACHABLE",
  NoPermission: "OPERATION_FAILED",
};

const texts: Readonly<Record<string, string>> = {
  DuplicateName: "vSphere has something else of that name",
  FileNotFound: "a file that it names does not exist; create the disk in vSphere first",
  InvalidPowerState: "vSphere cannot do that in the guest's present state",
  RestrictedVersion: "this host's license allows only read access through the API (RestrictedVersion)",
};

function explain(fault: string): string {
  const text = texts[fault];
  return text === undefined ? `vSphere refused: ${fault}` : text.includes(fault) ? text : `${text} (${fault})`;
}

export function isGone(error: unknown): boolean {
  return error instanceof VsphereFault && error.fault === "ManagedObjectNotFound";
}

export function faultOfResponse(fault: XmlElement): VsphereFault {
  const detail = childNamed(fault, "detail");
  const [kind] = detail === undefined ? [] : elementsOf(detail);
  return new VsphereFault(typeOf(kind, "unknown fault"), textOf(childNamed(fault, "faultstring") ?? fault));
}

export function faultOfTask(error: XmlElement): VsphereFault {
  const text = childNamed(error, "localizedMessage");
  return new VsphereFault(typeOf(childNamed(error, "fault"), "unknown fault"), text === undefined ? "" : textOf(text));
}

export function typeOf(element: XmlElement | undefined, otherwise: string): string {
  const type = [...(element?.attributes ?? [])].find(([name]) => name.endsWith(":type"))?.[1];
  return type?.slice(type.indexOf(":") + 1) ?? element?.name.replace(/Fault$/, "") ?? otherwise;
}
