import { spawnSync } from "node:child_process";
import { readdirSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { attributeOf, childNamed, childrenNamed, parseXml, textOf, type XmlElement } from "@berth/domain-xml";
import { attempt } from "../kernel-files.ts";

export interface DrbdResource {
  readonly name: string;
  /** This host's node name and those of its peers, as `uname -n` prints them. */
  readonly node: string;
  readonly peers: readonly string[];
  /** The nodes that have a disk. DRBD 9 also has diskless clients and tiebreakers. */
  readonly replicas: readonly string[];
  /** This host's volume numbers, by the minor number of their device. */
  readonly volumes: ReadonlyMap<number, number>;
  /** The options of all sections, including those inherited from `common`. Per-volume options are not included. */
  readonly options: ReadonlyMap<string, string>;
}

/** The resources that this host takes part in, or an error message. */
export type DrbdConfig = readonly DrbdResource[] | string;

/** Keeps `drbdadm` from contacting LINBIT's usage counter. */
export const drbdEnvironment = { INIT_VERSION: "berth" };

/** Maximum age of the cached configuration, needed because files included from other directories are not watched. */
const maxAgeMs = 600_000;
const retryMs = 30_000;

let cached: { readonly config: DrbdConfig; readonly stamp: string; readonly untilMs: number } | undefined;

/**
 * Cached until the files change. Synchronous because disk identities depend on it; `drbdadm` reads only local files.
 * For the same reason, a failed reading keeps the last good one.
 */
export function drbdConfig(): DrbdConfig {
  const stamp = configStamp();
  if (cached?.stamp !== stamp || performance.now() > cached.untilMs) {
    const read = dumpConfig();
    const config = typeof read === "string" && typeof cached?.config === "object" ? cached.config : read;
    cached = { config, stamp, untilMs: performance.now() + (typeof read === "string" ? retryMs : maxAgeMs) };
  }
  return cached.config;
}

let recentStamp: string | undefined;

/** A look at each volume asks several times, so the result lasts until the event loop continues. */
function configStamp(): string {
  if (recentStamp !== undefined) return recentStamp;
  const included = ["/etc/drbd.d", "/var/lib/linstor.d"].flatMap(
    (directory) => attempt(() => readdirSync(directory))?.map((name) => `${directory}/${name}`) ?? [],
  );
  recentStamp = ["/etc/drbd.conf", ...included].map((path) => attempt(() => statSync(path).ctimeMs)).join();
  process.nextTick(() => {
    recentStamp = undefined;
  });
  return recentStamp;
}

function dumpConfig(): DrbdConfig {
  const env = { ...process.env, ...drbdEnvironment, LC_ALL: "C" };
  // Without `--dry-run`, drbdadm fails if this host lacks an address, as after a direct link has lost its carrier.
  const { error, status, stdout, stderr } = spawnSync("drbdadm", ["--dry-run", "dump-xml", "all"], {
    cwd: "/",
    env,
    encoding: "utf8",
    timeout: 5_000,
    killSignal: "SIGKILL",
  });
  const code = (error as NodeJS.ErrnoException | undefined)?.code;
  if (code === "ENOENT") return "drbdadm cannot be run (ENOENT): install the package drbd-utils";
  if (status !== 0) return `drbdadm dump-xml failed: ${code ?? stderr.replaceAll(/\s+/g, " ").trim().slice(0, 300)}`;
  return parseDrbdConfig(stdout, hostname());
}

export function parseDrbdConfig(xml: string, node: string): DrbdConfig {
  const parse = parseXml(xml);
  if (!parse.ok) return "the output of drbdadm dump-xml cannot be parsed";
  const common = childNamed(parse.root, "common");
  return childrenNamed(parse.root, "resource").flatMap((resource): DrbdResource[] => {
    const hosts = childrenNamed(resource, "host");
    const own = hosts.find((host) => nameOf(host).split(" ").includes(node));
    if (own === undefined) return [];
    const volumes = childrenNamed(own, "volume").map((volume): [number, number] => [
      Number(childNamed(volume, "device")?.attributes.get("minor")),
      Number(attributeOf(volume, "vnr")),
    ]);
    // DRBD 9 keeps network options with each connection.
    const scopes = [common ?? [], resource, childrenNamed(resource, "connection")].flat();
    const peers = hosts.filter((host) => host !== own).map(nameOf);
    const hasDisk = (volume: XmlElement) =>
      !/^(?:none)?$/.test(childrenNamed(volume, "disk").map(textOf).join().trim());
    const replicas = hosts.filter((host) => childrenNamed(host, "volume").some(hasDisk)).map(nameOf);
    const options = new Map(scopes.flatMap(optionsOf));
    return [{ name: nameOf(resource), node: nameOf(own), peers, replicas, volumes: new Map(volumes), options }];
  });
}

function optionsOf(scope: XmlElement): [string, string][] {
  return childrenNamed(scope, "section")
    .flatMap((section) => childrenNamed(section, "option"))
    .map((option) => [nameOf(option), attributeOf(option, "value") ?? "yes"]);
}

function nameOf(element: XmlElement): string {
  return attributeOf(element, "name") ?? "";
}
