import { existsSync } from "node:fs";
import type { Duplex } from "node:stream";
import type { CallOptions } from "./call-options.ts";
import { Channel, dial } from "./channel.ts";
import { checkpointProcedures } from "./checkpoint.ts";
import { type DomainLifecycleEvent, domainLifecycle, domainLifecycleEvent, domainProcedures } from "./domain.ts";
import { clientError, type LibvirtError } from "./errors.ts";
import { EventChannels } from "./event-channels.ts";
import { type EventRoute, eventLifecycle, eventSubscriber, type Subscription } from "./events.ts";
import {
  type BlockJobEvent,
  domainBlockJob,
  domainReboot,
  domainWatchdog,
  eventBlockJob,
  eventReboot,
  eventWatchdog,
  type WatchdogAction,
} from "./guest-events.ts";
import type { Domain } from "./handle.ts";
import { connectionProcedures, hostProcedures } from "./host.ts";
import { type KeepAliveInit, keepAliveDefault } from "./keepalive.ts";
import { migrationProcedures } from "./migration.ts";
import { type Networks, networkDriver } from "./network-driver.ts";
import { networkFilterProcedures } from "./network-filter.ts";
import { bind, type Methods } from "./procedure.ts";
import { guestAgentProcedures, type QemuMonitor, qemuMonitor } from "./qemu.ts";
import { SecondaryDriver, type SecondaryDriverInit } from "./secondary-driver.ts";
import { secretProcedures } from "./secret.ts";
import { snapshotProcedures } from "./snapshot.ts";
import { parseUri, type Target } from "./sockets.ts";
import { poolProcedures, volumeProcedures } from "./storage.ts";
import { openConsoleProcedure } from "./stream.ts";

export interface ConnectOptions {
  /** Uses the read-only socket, on which the daemon rejects all changes. @default false */
  readonly readOnly?: boolean;
  /**
   * Default timeout of each call, and the total timeout for connecting.
   * @default 30_000: libvirt takes 10 s to destroy a frozen guest, and another such call may be ahead in the queue
   */
  readonly deadlineMs?: number;
  /** Keepalive settings, or `false` to send no pings. @default a ping every 5 s, failing after 5 unanswered pings */
  readonly keepAlive?: KeepAliveInit | false;
  /**
   * Receives events on a second socket, so that libvirtd 9 does not crash if this process is killed during a call. A
   * `test:///FILE` URI then has no events, because each socket has its own guests.
   * @default false
   */
  readonly separateEvents?: boolean;
  readonly signal?: AbortSignal;
}

const deadlineDefaultMs = 30_000;
/** Timeout for `CONNECT_CLOSE`. The call is optional, since the daemon sees the socket close anyway. */
const closeTimeoutMs = 1_000;

export interface Domains extends Methods<typeof domainProcedures> {
  /** Calls `listener` for each lifecycle event of `domain`, or of all domains. */
  onLifecycle(listener: (event: DomainLifecycleEvent) => void, domain?: Domain): Promise<Subscription>;
  /** Calls `listener` when a block job becomes ready or ends. */
  onBlockJob(listener: (event: BlockJobEvent) => void): Promise<Subscription>;
  /** Calls `listener` when a domain reboots or is reset. */
  onReboot(listener: (event: { readonly domain: Domain }) => void): Promise<Subscription>;
  /** Calls `listener` when a domain's watchdog device expires. */
  onWatchdog(
    listener: (event: { readonly domain: Domain; readonly action: WatchdogAction }) => void,
  ): Promise<Subscription>;
}

/** An open connection to libvirt. Each method maps to one remote procedure. */
export interface Connection {
  readonly uri: string;
  readonly socketPath: string;
  readonly host: Methods<typeof hostProcedures>;
  readonly domains: Domains;
  readonly networks: Networks;
  readonly migration: Methods<typeof migrationProcedures>;
  readonly checkpoints: Methods<typeof checkpointProcedures>;
  readonly snapshots: Methods<typeof snapshotProcedures>;
  readonly networkFilters: Methods<typeof networkFilterProcedures>;
  readonly guestAgent: Methods<typeof guestAgentProcedures>;
  readonly pools: Methods<typeof poolProcedures>;
  readonly volumes: Methods<typeof volumeProcedures>;
  readonly secrets: Methods<typeof secretProcedures>;
  /** Access to the QMP monitors of guests. Requires the QEMU driver. */
  readonly monitor: QemuMonitor;
  /**
   * Opens the console with this alias, or the first console. Use a dedicated connection without keepalive: unread
   * output stalls the connection, and destroying the stream closes it.
   */
  openConsole(
    domain: Domain,
    alias?: string,
    flags?: { readonly force?: boolean },
    options?: CallOptions,
  ): Promise<Duplex>;
  /** Resolves when the connection ends: with the error, or with undefined after {@link close}. Never rejects. */
  readonly closed: Promise<LibvirtError | undefined>;
  /** Ends the connection and rejects pending calls with `CONNECTION_CLOSED`. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Connects to the daemon that serves a URI (see {@link parseUri}) and opens the URI.
 * @throws LibvirtError `INVALID_URI`, `CONNECT_FAILED`, `AUTH_UNSUPPORTED`, `DEADLINE`, `ABORTED`, or libvirt's own
 * error
 */
export async function connect(uri: string, options: ConnectOptions = {}): Promise<Connection> {
  const target = targetOf(uri, options);
  const socketPath = target.socketPaths.find((path) => existsSync(path)) ?? target.socketPaths[0];
  const open = (waitOptions?: CallOptions) => openChannel(socketPath, target, options, waitOptions?.signal);
  return openConnection(await open(options), open, uri, socketPath, options);
}

async function openChannel(
  socketPath: string,
  target: Target,
  { readOnly = false, deadlineMs = deadlineDefaultMs, keepAlive = keepAliveDefault }: ConnectOptions,
  signal: AbortSignal | undefined,
): Promise<Channel> {
  const until = performance.now() + deadlineMs;
  const waitOptions = () => ({ signal, deadlineMs: until - performance.now() });
  const channel = new Channel(await dial(socketPath, waitOptions()), deadlineMs);
  try {
    await authenticate(channel, socketPath, waitOptions());
    const supportsKeepAlive = await channel.call(
      connectionProcedures.supportsFeature,
      [featureKeepAlive],
      waitOptions(),
    );
    await channel.call(connectionProcedures.open, [target.name, { readOnly }], waitOptions());
    if (supportsKeepAlive && keepAlive !== false) channel.startKeepAlive(keepAlive);
  } catch (error) {
    channel.close();
    throw error;
  }
  return channel;
}

export function targetOf(uri: string, options: ConnectOptions): Target {
  const runtimeDirectory = process.env.XDG_RUNTIME_DIR;
  return parseUri(uri, options.readOnly ?? false, { uid: process.geteuid?.() ?? 0, runtimeDirectory });
}

/** libvirt's `VIR_DRV_FEATURE_PROGRAM_KEEPALIVE`. Querying it also lets the daemon start pinging the client. */
const featureKeepAlive = 10;

const authTypes = ["none", "sasl", "polkit"];

async function authenticate(channel: Channel, socketPath: string, options: CallOptions): Promise<void> {
  const offered = await channel.call(connectionProcedures.authList, [], options);
  const names = offered.map((type) => authTypes[type] ?? `type ${type}`);
  if (names.includes("none")) return;
  throw clientError(
    "AUTH_UNSUPPORTED",
    `the daemon at ${socketPath} requires authentication by ${names.join(" or ") || "an unspecified method"}, which is not ` +
      `supported: run as root, or set auth_unix_rw = "none" in the daemon's configuration and give the socket a group`,
  );
}

function openConnection(
  channel: Channel,
  open: SecondaryDriverInit["open"],
  uri: string,
  socketPath: string,
  { separateEvents = false }: ConnectOptions,
): Connection {
  const eventChannels = new EventChannels(open);
  const route: EventRoute = (calls) => (separateEvents ? eventChannels.of(calls) : calls);
  const onLifecycle = eventSubscriber(domainLifecycle, route);
  const onBlockJob = eventSubscriber(domainBlockJob, route);
  const onReboot = eventSubscriber(domainReboot, route);
  const onWatchdog = eventSubscriber(domainWatchdog, route);
  const storage = new SecondaryDriver(channel, { open });
  const close = async () => {
    await Promise.all([...eventChannels.all, channel].map(closeChannel));
  };
  return {
    uri,
    socketPath,
    host: bind(channel, hostProcedures),
    domains: {
      ...bind(channel, domainProcedures),
      onLifecycle: (listener, domain) =>
        onLifecycle(channel, [eventLifecycle, domain], (message) => listener(domainLifecycleEvent(message))),
      onBlockJob: (listener) => onBlockJob(channel, [eventBlockJob, undefined], listener),
      onReboot: (listener) => onReboot(channel, [eventReboot, undefined], listener),
      onWatchdog: (listener) => onWatchdog(channel, [eventWatchdog, undefined], listener),
    },
    networks: networkDriver(channel, open, route),
    migration: bind(channel, migrationProcedures),
    checkpoints: bind(channel, checkpointProcedures),
    snapshots: bind(channel, snapshotProcedures),
    networkFilters: bind(new SecondaryDriver(channel, { open }), networkFilterProcedures),
    pools: bind(storage, poolProcedures),
    volumes: bind(storage, volumeProcedures),
    secrets: bind(new SecondaryDriver(channel, { open }), secretProcedures),
    guestAgent: bind(channel, guestAgentProcedures),
    monitor: qemuMonitor(channel),
    openConsole: (domain, alias, flags, options) =>
      channel.openStream(openConsoleProcedure, [domain, alias, flags], options),
    closed: channel.closed,
    close,
    [Symbol.asyncDispose]: close,
  };
}

async function closeChannel(channel: Channel): Promise<void> {
  if (channel.mayClose) {
    // The daemon closes the socket after this call. A failure only means that it is already gone.
    await channel.call(connectionProcedures.close, [], { deadlineMs: closeTimeoutMs }).catch(() => {});
  }
  channel.close();
  await channel.closed;
}
