/**
 * Keeps this host from sending to a storage server's port (protocol, step 28). The kernel's clients take that for an
 * outage of the network, and keep their requests. This needs netlink, which Node lacks, hence `ip` of iproute2.
 */
import { isIP } from "node:net";
import type { BlockOutcome, StoragePath } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import { runTool } from "../run-tool.ts";
import { destroyConnectionsAt } from "../tcp-connections.ts";

/** `ip` normally takes a few milliseconds. */
const timeoutMs = 2_000;

/**
 * The rule is `unreachable`, because the NFS client fails its requests if a `blackhole` rule refuses a reconnection.
 * systemd-networkd removes foreign rules unless they have the kernel's protocol, and `ip rule flush` removes all but
 * those of priority 0. `iif lo` spares the traffic that this host forwards for its guests.
 */
function ruleOf({ address, port }: StoragePath): string {
  return `priority 0 iif lo to ${address} ipproto 6 dport ${port} unreachable protocol kernel`;
}

/**
 * If routing refuses a socket that is bound to an interface, IPv4 assumes that the server is on that link and sends
 * anyway. An IPsec policy applies after routing, and so stops that socket too.
 */
function policyOf({ address, port }: StoragePath): string {
  return `dst ${address} proto 6 dport ${port} dir out`;
}

/**
 * Checks the blocks of these paths, and adds those that are missing. Never rejects.
 * @param isNew whether packets may have been queued since before the block, even if it exists
 */
export async function blockPaths(paths: readonly StoragePath[], isNew: boolean): Promise<BlockOutcome> {
  let missing: readonly StoragePath[] = [];
  try {
    const blocks = await readBlocks(paths);
    missing = paths.filter((path) => !isBlocked(blocks, path));
    if (missing.length === 0 && !isNew) return { missing };
    await change(paths, (path) => [
      ...(blocks.rules.has(keyOf(path)) ? [] : [`rule add ${ruleOf(path)}`]),
      ...(path.isBound && !blocks.policies.has(keyOf(path)) ? [`xfrm policy add ${policyOf(path)} action block`] : []),
    ]);
    // Packets that wait for the address of their next hop have passed routing, and would be sent once it answers.
    await ip([], ["neighbor flush nud incomplete"]);
    // On older kernels a new rule may leave the cached route of an IPv6 connection in use.
    for (const { address, port } of missing.filter((path) => isIP(path.address) === 6))
      await destroyConnectionsAt("remote", `[${address}]:${port}`);
    const after = await readBlocks(paths);
    const open = paths.find((path) => !isBlocked(after, path));
    if (open === undefined) return { missing };
    return {
      missing,
      problem: `${open.address} is this host's own address, or another rule of priority 0 comes first`,
    };
  } catch (error) {
    return { missing, problem: reasonOf(error) };
  }
}

/** Removes the blocks of these paths. Resolves to the reason if one may be left. */
export async function unblockPaths(paths: readonly StoragePath[]): Promise<string | undefined> {
  try {
    const { rules, policies } = await readBlocks(paths);
    await change(paths, (path) => [
      ...(path.isBound && policies.has(keyOf(path)) ? [`xfrm policy delete ${policyOf(path)}`] : []),
      ...(rules.has(keyOf(path)) ? [`rule delete ${ruleOf(path)}`] : []),
    ]);
    return undefined;
  } catch (error) {
    return reasonOf(error);
  }
}

/** Each set has the keys of paths. */
interface Blocks {
  readonly rules: Set<string>;
  readonly policies: Set<string>;
  /** Paths for which routing never reaches the rule. */
  readonly bypassed: Set<string>;
}

function keyOf({ address, port }: StoragePath): string {
  return `${address} ${port}`;
}

function isBlocked({ rules, policies, bypassed }: Blocks, path: StoragePath): boolean {
  const key = keyOf(path);
  return rules.has(key) && !bypassed.has(key) && (path.isBound !== true || policies.has(key));
}

/** One entry of `ip -json -numeric rule show`. */
interface ListedRule {
  readonly dst?: string;
  readonly dport?: number;
  readonly iif?: string;
  readonly table?: string;
  readonly action?: string;
}

const [localTable, unreachableAction] = ["255", "7"];

async function readBlocks(paths: readonly StoragePath[]): Promise<Blocks> {
  const blocks: Blocks = { rules: new Set(), policies: new Set(), bypassed: new Set() };
  const readRules = async ([family, own]: [string, readonly StoragePath[]]) => {
    const queries = ["rule show priority 0", ...own.map(({ address }) => `route show table local match ${address}`)];
    const lines = (await ip([family, "-json", "-N"], queries)).trim().split("\n");
    const [rules = [], ...localRoutes] = lines.map((line) => JSON.parse(line) as readonly ListedRule[]);
    const firstForeign = rules.findIndex(({ table, action }) => table !== localTable && action !== unreachableAction);
    own.forEach((path, index) => {
      const position = rules.findIndex(
        ({ dst, dport, iif, action }) =>
          dst === path.address && dport === path.port && iif === "lo" && action === unreachableAction,
      );
      if (position >= 0) blocks.rules.add(keyOf(path));
      const isPreceded = firstForeign >= 0 && firstForeign < position;
      if (isPreceded || localRoutes[index]?.length !== 0) blocks.bypassed.add(keyOf(path));
    });
  };
  const readPolicies = async () => {
    const listing = await ip(["-oneline", "-N"], ["xfrm policy list dir out action block"]);
    for (const [, address, port] of listing.matchAll(/^src \S+\/0 dst (\S+)\/(?:32|128) proto \S+ dport (\d+) \\/gm))
      blocks.policies.add(`${address} ${port}`);
  };
  await Promise.all([...[...byFamily(paths)].map(readRules), paths.some((path) => path.isBound) && readPolicies()]);
  return blocks;
}

async function change(paths: readonly StoragePath[], commandsOf: (path: StoragePath) => string[]): Promise<void> {
  for (const [family, own] of byFamily(paths)) {
    const commands = [...new Set(own.flatMap(commandsOf))];
    if (commands.length > 0) await ip([family], commands);
  }
}

function byFamily(paths: readonly StoragePath[]): ReadonlyMap<string, readonly StoragePath[]> {
  return Map.groupBy(paths, ({ address }) => `-${isIP(address)}`);
}

function ip(options: readonly string[], commands: readonly string[]): Promise<string> {
  const input = `${commands.join("\n")}\n`;
  return runTool(["ip", ...options, "-batch", "-"], { input, timeoutMs, package: "iproute2" });
}
