import type { HostId, Mode, OnIsolated } from "@berth/claims";
import type { FencingConfig } from "./fencing.ts";
import { defaultMoveSettings, type MoveSettings } from "./move-settings.ts";

/** What the daemon needs beside {@link BerthConfig}; same sources, same ranks. */
export interface AgentConfig {
  /** tmpfs directory of the socket and the dead-man's files. @default /run/berth, as the systemd unit makes it */
  readonly runDir: string;
  /** @default `<runDir>/agent.sock` */
  readonly socketPath: string;
  /** Group that may use the socket; root always may. @default "": only the agent's own user */
  readonly socketGroup: string;
  /** Group with read-only access, through a second socket. @default "": no such socket */
  readonly observerGroup: string;
  /** Multiaddrs to listen on for peers; overrides what the fleet's files say. @default none */
  readonly listen: readonly string[];
  /** Where to dial a member, in place of what the signed list says: NAT, a second network, a simulated one. */
  readonly peerAddresses: Readonly<Record<HostId, readonly string[]>>;
  /** Discovers members by mDNS too. @default missing: only while a member is unreachable */
  readonly mdns: boolean | "missing";
  /** File with the private network's pre-shared key. @default "": none */
  readonly networkKeyFile: string;
  /** The watchdog device, such as /dev/watchdog. @default "": none, and status says so where it matters */
  readonly watchdog: string;
  /**
   * What is done before a guest starts whose old host may still write to its disks: `none`; `wait` for an operator's `confirm-dead`; or a command with its
   * absolute path, run as `COMMAND HOST GUEST`. @default none, and status names the guests where it matters
   */
  readonly diskFence: string;
  /** Fence agents, which are tried before `diskFence`. @default none */
  readonly fencing?: FencingConfig;
  /** Fence with SCSI-3 persistent reservations. @default false */
  readonly scsiReservations: boolean;
  /** `host:port` for `/metrics`, `/healthz`, `/readyz`; empty turns it off. @default 127.0.0.1:7948: who may read them is for the operator to say */
  readonly httpListen: string;
  /** Names under which browsers and scrapers ask there, beside this host's own and its addresses. @default none */
  readonly httpNames: readonly string[];
  /** Seconds between periodic convergence runs, which repair drift that raises no event. @default 30 */
  readonly passPeriodSeconds: number;
  /** Fleet defaults for guests, and exceptions by guest name. */
  readonly guestDefaults: GuestRule;
  readonly guestRules: Readonly<Record<string, Partial<GuestRule>>>;
  readonly logLevel: "debug" | "info" | "warn" | "error";
  /** Accepts drain, undrain and release from other members. @default true: members are trusted with claims too */
  readonly remoteOrders: boolean;
  /** Relative share of guests that this host takes. @default 1 */
  readonly weight: number;
  /** How much of this host's memory guests may be promised, as a factor. @default 1: none is promised twice */
  readonly memoryOvercommit: number;
  /**
   * For this long after its boot, a host does not take over guests from owners it has not reached yet. @default 240: servers boot for
   * minutes
   */
  readonly powerUpWaitSeconds: number;
  /** A guest fails over when its host has lost its store for this long while another host reaches it; 0 for never. @default 90 */
  readonly storageFailoverSeconds: number;
  /** How long guests keep running after a planned stop of the agent; 0 for an ordinary lease. @default 60 */
  readonly restartGraceSeconds: number;
  /** `auto`: an overloaded host migrates guests away. @default manual */
  readonly balance: "manual" | "auto";
  readonly moves: MoveSettings;
}

/** How a guest is protected. `meta` of a promise may say it too: `mode=gossip`, `on_isolated=pause_then_down:60`, `keep=newest_epoch`. */
export interface GuestRule {
  /** @default quorum */
  readonly mode: Mode;
  /** @default pause */
  readonly onIsolated: OnIsolated;
  /** @default longest_running */
  readonly keep: "longest_running" | "newest_epoch";
  /** `disposable`: it may start from a fresh or per-host image instead of the disks it last wrote. @default persistent */
  readonly data?: "persistent" | "disposable";
  /** After a shutdown from inside; set by `meta` only. @default restart */
  readonly onShutdown?: "restart" | "stop";
}

/** The read-only socket, named like libvirt's. */
export function observerSocket(socketPath: string): string {
  return `${socketPath}-ro`;
}

export function defaultAgentConfig(runDir = "/run/berth"): AgentConfig {
  return {
    runDir,
    socketPath: `${runDir}/agent.sock`,
    socketGroup: "",
    observerGroup: "",
    listen: [],
    peerAddresses: {},
    mdns: "missing",
    networkKeyFile: "",
    watchdog: "",
    diskFence: "none",
    scsiReservations: false,
    httpListen: "127.0.0.1:7948",
    httpNames: [],
    passPeriodSeconds: 30,
    guestDefaults: { mode: "quorum", onIsolated: { kind: "pause" }, keep: "longest_running" },
    guestRules: {},
    logLevel: "info",
    remoteOrders: true,
    weight: 1,
    memoryOvercommit: 1,
    powerUpWaitSeconds: 240,
    storageFailoverSeconds: 90,
    restartGraceSeconds: 60,
    balance: "manual",
    moves: defaultMoveSettings,
  };
}
