/** Procedures for the host and the connection. Procedure numbers are from libvirt's `src/remote/remote_protocol.x`. */
import {
  array,
  characters,
  enumeration,
  flags,
  int32,
  intBoolean,
  mapped,
  nothing,
  nullable,
  struct,
  text,
  uint64,
} from "./codec.ts";
import { withoutFlags } from "./handle.ts";
import { procedure } from "./procedure.ts";

/** libvirt's `REMOTE_AUTH_TYPE_LIST_MAX`. */
const authTypesMaximum = 20;

export const connectionProcedures = {
  authList: procedure("AUTH_LIST", 66, [], array(int32, authTypesMaximum)),
  supportsFeature: procedure("CONNECT_SUPPORTS_FEATURE", 60, [int32], intBoolean),
  open: procedure("CONNECT_OPEN", 1, [nullable(text), flags({ readOnly: 1 })], nothing),
  close: procedure("CONNECT_CLOSE", 2, [], nothing),
} as const;

const kind = struct({ emulator: nullable(text), arch: nullable(text), machine: nullable(text), type: nullable(text) });

/** Selects the kind of domain whose capabilities are queried. The driver chooses defaults for omitted fields. */
export interface DomainCapabilitiesRequest {
  readonly emulator?: string | undefined;
  readonly arch?: string | undefined;
  readonly machine?: string | undefined;
  /** Domain type, such as `kvm`. */
  readonly type?: string | undefined;
}

const domainCapabilitiesRequest = mapped(
  kind,
  ({ emulator, arch, machine, type }: DomainCapabilitiesRequest = {}) => ({ emulator, arch, machine, type }),
  (wire): DomainCapabilitiesRequest | undefined => ({
    emulator: wire.emulator ?? undefined,
    arch: wire.arch ?? undefined,
    machine: wire.machine ?? undefined,
    type: wire.type ?? undefined,
  }),
);

const nodeInfo = struct({
  model: characters(32),
  memoryKib: uint64,
  cpus: int32,
  mhz: int32,
  nodes: int32,
  sockets: int32,
  cores: int32,
  threads: int32,
});

export const hostProcedures = {
  /** Name of the driver, such as `QEMU`. */
  type: procedure("CONNECT_GET_TYPE", 3, [], text),
  /** Version of the daemon's libvirt, as 1,000,000 x major + 1,000 x minor + release. */
  libvirtVersion: procedure("CONNECT_GET_LIB_VERSION", 157, [], uint64),
  /** Version of the hypervisor, encoded like {@link libvirtVersion}. */
  hypervisorVersion: procedure("CONNECT_GET_VERSION", 4, [], uint64),
  hostname: procedure("CONNECT_GET_HOSTNAME", 59, [], text),
  uri: procedure("CONNECT_GET_URI", 110, [], text),
  capabilities: procedure("CONNECT_GET_CAPABILITIES", 7, [], text),
  domainCapabilities: procedure(
    "CONNECT_GET_DOMAIN_CAPABILITIES",
    342,
    [withoutFlags(domainCapabilitiesRequest)],
    text,
  ),
  /** Compares the `<cpu>` with the physical CPU, whatever the hypervisor can provide of it. */
  compareCpu: procedure(
    "CONNECT_COMPARE_CPU",
    158,
    [text, flags({ failIncompatible: 1 })],
    enumeration(["incompatible", "identical", "superset"], "incompatible"),
  ),
  /** With `failIncompatible`, an error names the features of the `<cpu>` that the hypervisor lacks. */
  compareHypervisorCpu: procedure(
    "CONNECT_COMPARE_HYPERVISOR_CPU",
    393,
    [domainCapabilitiesRequest, text, flags({ failIncompatible: 1 })],
    enumeration(["incompatible", "identical", "superset"], "incompatible"),
  ),
  /** Converts domain XML to a native format such as `qemu-argv`, without defining the domain. */
  nativeConfig: procedure("CONNECT_DOMAIN_XML_TO_NATIVE", 136, [text, withoutFlags(text)], text),
  nodeInfo: procedure("NODE_GET_INFO", 6, [], nodeInfo),
  freeMemoryBytes: procedure("NODE_GET_FREE_MEMORY", 102, [], uint64),
} as const;
