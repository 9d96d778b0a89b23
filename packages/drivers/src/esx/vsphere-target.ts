import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { readBytes } from "@berth/runtime/state/read-file";
import { decodeSecret } from "@berth/runtime/state/stored-text";

export type VsphereTrust =
  /** The certificate must be signed by a system CA, or by a CA in `authorities` (PEM). */
  | { readonly kind: "authority"; readonly authorities?: string }
  /** The certificate must have this SHA-256 fingerprint, written as `AA:BB:...`. */
  | { readonly kind: "fingerprint"; readonly sha256: string }
  | { readonly kind: "unchecked" };

export interface VsphereTarget {
  readonly uri: string;
  readonly host: string;
  readonly port: number;
  readonly trust: VsphereTrust;
  readonly loginFile: string;
  /** The vCenter's datacenter; `compute` is the host or cluster in it. @default the only one */
  readonly datacenter?: string;
  readonly compute?: string;
}

const loginFileDefault = "/etc/berth/esx-login.yaml";

/** Accepted URI parameters. `datastore` is used by the planner, for the disks of new guests. */
const parameters = ["login", "ca", "fingerprint", "no_verify", "datastore"];

/** Reads `esx://HOST[:PORT]/[DATACENTER[/HOST-OR-CLUSTER]][?PARAMETERS]`. @throws AgentError HYPERVISOR_UNREACHABLE */
export function readTarget(uri: string): VsphereTarget {
  const url = URL.canParse(uri) ? new URL(uri) : undefined;
  if (url === undefined || !["esx:", "vpx:"].includes(url.protocol) || url.hostname === "")
    throw refused(uri, "it names no host", "write esx://HOST/");
  if (url.username !== "" || url.password !== "")
    throw refused(uri, "a URI must not contain a login", `put user and password into ${loginFileDefault}`);
  const unknown = [...url.searchParams.keys()].find((name) => !parameters.includes(name));
  if (unknown !== undefined) throw refused(uri, `"${unknown}" is not known`, `parameters are ${parameters.join(", ")}`);
  const [datacenter, compute, more] = url.pathname.split("/").filter(Boolean).map(decodeURIComponent);
  if (more !== undefined) throw refused(uri, "its path is too long", "write /DATACENTER/HOST-OR-CLUSTER");
  return {
    uri,
    host: url.hostname.replace(/^\[|\]$/g, ""),
    port: url.port === "" ? 443 : Number(url.port),
    trust: trustOf(uri, url.searchParams),
    loginFile: url.searchParams.get("login") ?? loginFileDefault,
    ...(datacenter === undefined ? {} : { datacenter }),
    ...(compute === undefined ? {} : { compute }),
  };
}

function trustOf(uri: string, wanted: URLSearchParams): VsphereTrust {
  const [ca, fingerprint, unchecked] = ["ca", "fingerprint", "no_verify"].map((name) => wanted.get(name));
  if (unchecked !== null && unchecked !== undefined && !["0", "1"].includes(unchecked))
    throw refused(uri, `no_verify is 0 or 1, not "${unchecked}"`, "leave it out, so that certificates are checked");
  if ([ca, fingerprint, unchecked === "1" ? "1" : null].filter((value) => value !== null).length > 1)
    throw refused(uri, "ca, fingerprint and no_verify exclude each other", "keep one of them");
  if (fingerprint !== null && fingerprint !== undefined) {
    const digits = fingerprint.replaceAll(":", "").toUpperCase();
    if (/^[0-9A-F]{64}$/.test(digits)) return { kind: "fingerprint", sha256: digits.match(/../g)?.join(":") ?? "" };
    throw refused(uri, "its fingerprint is not a SHA-256 digest", "write 64 hexadecimal digits");
  }
  if (unchecked === "1") return { kind: "unchecked" };
  if (ca === null || ca === undefined) return { kind: "authority" };
  try {
    return { kind: "authority", authorities: decodeSecret(readBytes(ca, "secret")) };
  } catch (cause) {
    throw refused(uri, `its CA file cannot be read: ${reasonOf(cause)}`, "specify a file of PEM certificates");
  }
}

function refused(uri: string, why: string, remedy: string): AgentError {
  const redacted = uri.replace(/\/\/[^/@]*@/, "//");
  return new AgentError("HYPERVISOR_UNREACHABLE", `${redacted}: ${why}`, { remedy });
}
