import type { HostId, Mode, OnIsolated } from "@berth/claims";
import type { FencingConfig } from "./fencing.ts";
import { defaultMoveSettings, type MoveSettings } from "./move-settings.ts";
import type { NotifyConfig } from "./notify.ts";

/** Agent settings in addition to {@link BerthConfig}, with the same sources and precedence. */
export interface AgentConfig {
  /** tmpfs directory for the socket and the dead-man's files. @default /run/berth, which the systemd unit creates */
  readonly runDir: string;
  /** @default `<runDir>/agent.sock` */
  readonly socketPath: string;
  /** Group that may use the socket; root always may. @default "": only the agent's own user */
  readonly socketGroup: string;
  /** Group with read-only access, through a second socket. @default "": no such socket */
  readonly observerGroup: string;
  /** Group that may also start, stop, reboot and back up guests, and open their consoles. @default "": no such socket */
  readonly operatorGroup: string | null;
  /** Multiaddrs to listen on for peers, overriding those in the fleet's files. @default none */
  readonly listen: readonly string[];
  /** Addresses to dial instead of those in the signed member list, such as for NAT or a second network. */
  readonly peerAddresses: Readonly<Record<HostId, readonly string[]>>;
  /** Whether to discover members by mDNS as well. @default missing: only while a member is unreachable */
  readonly mdns: boolean | "missing";
  /** File with the private network's pre-shared key. @default "": none */
  readonly networkKeyFile: string;
  /**
   * The watchdog device, such as /dev/watchdog, or `none` to let guests fail over although nothing resets a hung host.
   * @default "": the devices that the dead-man's unit has set up
   */
  readonly watchdog: string;
  /**
   * Disk fencing before a guest starts whose former host may still write to its disks: `none`, `wait` for an operator's
   * `confirm-dead`, or the absolute path of a command that is run as `COMMAND HOST GUEST`.
   * @default none; `berth status` names the guests at risk
   */
  readonly diskFence: string;
  /** Fence agents, which are tried before `diskFence`. @default none */
  readonly fencing?: FencingConfig;
  /** Fence with SCSI-3 persistent reservations. @default false */
  readonly scsiReservations: boolean;
  /** For `/metrics`, `/healthz` and `/readyz`; empty disables them. @default 127.0.0.1:7948: exposure is opt-in */
  readonly httpListen: string;
  /** Host names that the HTTP listener accepts in addition to this host's own names and addresses. @default none */
  readonly httpNames: readonly string[];
  /** Seconds between periodic convergence runs, which repair drift that raises no event. @default 30 */
  readonly passPeriodSeconds: number;
  readonly guestDefaults: GuestRule;
  readonly guestRules: Readonly<Record<string, Partial<GuestRule>>>;
  readonly logLevel: "debug" | "info" | "warn" | "error";
  /** Accept commands such as drain from other members. @default true: members are already trusted with claims */
  readonly remoteOrders: boolean;
  /** Sign the policy of members that lack the fleet key. @default false, because a policy controls every host */
  readonly signForMembers: boolean;
  /** Relative share of guests that this host takes. @default 1 */
  readonly weight: number;
  /** Factor by which the memory assigned to guests may exceed this host's memory. @default 1: no overcommit */
  readonly memoryOvercommit: number;
  /** How many guests start at once, at most. @default 12, which leaves 8 of libvirtd's 20 workers for suspends and polls */
  readonly parallelStarts: number;
  /**
   * For this long after its boot, a host does not take over guests from owners that it has not reached yet.
   * @default 240, because servers take minutes to boot
   */
  readonly powerUpWaitSeconds: number;
  /** A guest fails over after its host lacks storage access this long while another has it; 0 is never. @default 90 */
  readonly storageFailoverSeconds: number;
  /** How long guests keep running after a planned stop of the agent; with 0, only the lease applies. @default 60 */
  readonly restartGraceSeconds: number;
  /** Whether a standby keeps this host's lease and vote after a crash of the agent. @default true */
  readonly standby: boolean;
  /**
   * How long the guests of other hosts keep running after this voter has powered off with the quorum, in addition to
   * their shutdown time. @default 600: enough for a reboot, or to power off the other hosts one by one
   */
  readonly shutdownGraceSeconds: number;
  /** Whether `berth fleet shutdown --poweroff` on another host powers this one off. @default true */
  readonly fleetPoweroff: boolean;
  /** @default none */
  readonly notify?: NotifyConfig;
  /** With `auto`, an overloaded host migrates guests away. @default manual */
  readonly balance: "manual" | "auto";
  /** Measure the load of this host and its guests once a minute. @default true */
  readonly sampleLoad: boolean;
  readonly moves: MoveSettings;
}

/** A promise's `meta` can set these too: `mode=gossip`, `on_isolated=pause_then_down:60`, `keep=newest_epoch`. */
export interface GuestRule {
  /** @default quorum */
  readonly mode: Mode;
  /** @default pause */
  readonly onIsolated: OnIsolated;
  /** @default longest_running */
  readonly keep: "longest_running" | "newest_epoch";
  /** A `disposable` guest may start from a fresh or per-host image, not what it last wrote. @default persistent */
  readonly data?: "persistent" | "disposable";
  /** What to do after the guest shuts itself down. Only `meta` can set this. @default restart */
  readonly onShutdown?: "restart" | "stop";
  /** Restarts a guest that hangs for this long; 0 is never. @default never */
  readonly agentTimeoutSeconds?: number;
}

export function observerSocket(socketPath: string): string {
  return `${socketPath}-ro`;
}

export function defaultAgentConfig(runDir = "/run/berth"): AgentConfig {
  return {
    runDir,
    socketPath: `${runDir}/agent.sock`,
    socketGroup: "",
    observerGroup: "",
    operatorGroup: null,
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
    guestDefaults: { mode: "quorum", onIsolated: { kind: "pause", runsIfPinned: true }, keep: "longest_running" },
    guestRules: {},
    logLevel: "info",
    remoteOrders: true,
    signForMembers: false,
    weight: 1,
    memoryOvercommit: 1,
    parallelStarts: 12,
    powerUpWaitSeconds: 240,
    storageFailoverSeconds: 90,
    restartGraceSeconds: 60,
    standby: true,
    shutdownGraceSeconds: 600,
    fleetPoweroff: true,
    balance: "manual",
    sampleLoad: true,
    moves: defaultMoveSettings,
  };
}

export function operatorSocket(socketPath: string): string {
  return `${socketPath}-op`;
}
