/**
 * A host runs either the monolithic `libvirtd` or modular daemons such as `virtqemud`. The sockets that exist show
 * which, and the modular daemon takes precedence, as in libvirt's `src/remote/remote_sockets.c`.
 */
import { clientError, type LibvirtError } from "./errors.ts";

export interface SocketDependencies {
  readonly uid: number;
  /** `$XDG_RUNTIME_DIR`, where the session daemons of non-root users listen. */
  readonly runtimeDirectory?: string | undefined;
  /** @default "/run/libvirt" */
  readonly systemDirectory?: string;
}

export interface Target {
  /** The argument of `CONNECT_OPEN`: the URI without its transport and client-side parameters. */
  readonly name: string;
  /** Candidate sockets in order of preference. The first that exists is used. */
  readonly socketPaths: readonly [string, ...string[]];
}

/** Drivers that connect to a remote machine from within the local daemon, so their URIs may name a host. */
const hostedDrivers: ReadonlySet<string> = new Set(["esx", "gsx", "vpx", "hyperv"]);

const uriPattern =
  /^(?<driver>[a-z][a-z0-9-]*)(?:\+(?<transport>[a-z0-9]+))?:\/\/(?<authority>[^/?#]*)(?<path>[^?#]*)(?:\?(?<query>[^#]*))?$/i;
const clientParameters: ReadonlySet<string> = new Set(["socket", "mode", "name"]);

/**
 * Parses a connection URI, such as `qemu:///system`, `test+unix:///default?socket=/tmp/sock` or `esx://host/`. An empty
 * URI lets the daemon choose. Parameters: `socket` is the socket path; `mode` is `auto`, `legacy` (libvirtd) or
 * `direct` (the modular daemon); `name` overrides the URI that the daemon opens.
 * @throws LibvirtError `INVALID_URI`
 */
export function parseUri(uri: string, readOnly: boolean, deps: SocketDependencies): Target {
  if (uri === "") return { name: "", socketPaths: [systemSocket("libvirt", readOnly, deps)] };
  const parts = uriPattern.exec(uri)?.groups;
  if (parts === undefined) throw invalid(uri, "it is not of the form driver:///path");
  const { driver = "", transport, authority = "", path = "", query = "" } = parts;
  if (transport !== undefined && transport.toLowerCase() !== "unix") {
    throw invalid(uri, `its transport is ${transport}, and only local Unix sockets are supported`);
  }
  if (authority !== "" && !hostedDrivers.has(driver.toLowerCase())) {
    throw invalid(uri, `it names the host ${authority}, and only local Unix sockets are supported`);
  }
  const parameters = query.split("&").filter((pair) => pair !== "");
  const own = clientParameterValues(uri, parameters);
  const kept = parameters.filter((pair) => !clientParameters.has(parameterName(pair)));
  const rest = `${driver}://${authority}${path}${kept.length > 0 ? `?${kept.join("&")}` : ""}`;
  const name = own.get("name") ?? (driver === "remote" ? "" : rest);
  const socket = own.get("socket");
  if (socket !== undefined) return { name, socketPaths: [socket] };
  return {
    name,
    socketPaths: candidates(uri, { driver, path, transport }, own.get("mode") ?? "auto", readOnly, deps),
  };
}

function clientParameterValues(uri: string, parameters: readonly string[]): ReadonlyMap<string, string> {
  const own = new Map<string, string>();
  for (const pair of parameters) {
    const name = parameterName(pair);
    if (!clientParameters.has(name)) continue;
    try {
      own.set(name, decodeURIComponent(pair.slice(name.length + 1)));
    } catch {
      throw invalid(uri, `its parameter ${name} is not encoded correctly`);
    }
  }
  if (own.get("socket") === "") throw invalid(uri, "its parameter socket is empty");
  return own;
}

function parameterName(pair: string): string {
  return pair.split("=", 1)[0] ?? "";
}

interface Layout {
  readonly driver: string;
  readonly path: string;
  readonly transport: string | undefined;
}

function candidates(
  uri: string,
  { driver, path, transport }: Layout,
  mode: string,
  readOnly: boolean,
  deps: SocketDependencies,
): readonly [string, ...string[]] {
  const session = deps.uid !== 0 && (path === "/session" || (driver === "test" && transport !== undefined));
  const socketFor = (prefix: string) =>
    session ? sessionSocket(uri, prefix, deps) : systemSocket(prefix, readOnly, deps);
  const direct = socketFor(`virt${driver.toLowerCase()}d`);
  const legacy = socketFor("libvirt");
  switch (mode) {
    case "auto":
      return driver === "remote" ? [legacy] : [direct, legacy];
    case "direct":
      return [direct];
    case "legacy":
      return [legacy];
    default:
      throw invalid(uri, `its mode is ${mode}, and only auto, direct and legacy exist`);
  }
}

function systemSocket(
  prefix: string,
  readOnly: boolean,
  { systemDirectory = "/run/libvirt" }: SocketDependencies,
): string {
  return `${systemDirectory}/${prefix}-${readOnly ? "sock-ro" : "sock"}`;
}

function sessionSocket(uri: string, prefix: string, { runtimeDirectory }: SocketDependencies): string {
  if (runtimeDirectory === undefined)
    throw invalid(uri, "XDG_RUNTIME_DIR is not set, so the session's socket cannot be located");
  return `${runtimeDirectory}/libvirt/${prefix}-sock`;
}

function invalid(uri: string, reason: string): LibvirtError {
  return clientError("INVALID_URI", `cannot connect to ${JSON.stringify(uri)}: ${reason}`);
}
