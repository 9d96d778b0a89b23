/** The machines and the storage of one sequence. */
import type { Agent } from "node:http";
import type { Exit } from "../../support/fleet/client.ts";
import type { Images } from "../oracle/disks.ts";
import type { Model } from "../oracle/model.ts";
import type { Question } from "./question.ts";

export interface Host {
  readonly name: string;
  readonly address: string;
  readonly isUp: boolean;
  /** The path at which the test sees the host's processes and libvirt's state. */
  readonly root: string;
  readonly socket: { readonly socketPath: string; readonly agent: Agent | false };
  /** Runs a shell script, and returns its output. */
  run(script: string): Promise<string>;
  berth(line: string): Promise<Exit>;
  /** Runs a command on a terminal up to its question. Only private hosts can do that. */
  ask?(line: string): Promise<Question>;
  /** Boots the host without Berth. */
  powerOn(): Promise<void>;
  powerCut(): Promise<void>;
  /** Gives a host that is off an empty system disk with Berth's package and configuration. */
  wipe(): void;
  start(daemon: "agent" | "dead-man"): Promise<void>;
  stopAgent(signal: "SIGTERM" | "SIGKILL"): Promise<void>;
}

/** When it has started, the hosts are members of one fleet, and Berth does not run yet. */
export interface Equipment extends Images, AsyncDisposable {
  /** A directory that every host can reach, outside the storage. */
  readonly folder: string;
  readonly hosts: readonly Host[];
  /** How many times as long as on a private host the test waits. */
  readonly slowness: number;
  /** The pause between two questions to an agent. */
  readonly pollMs: number;
  /** Returns the words that follow `berth pool add POOL`. */
  poolSource(pool: string): string;
  /** Separates one host from the others, or none. */
  cutOff(host: string | undefined): Promise<void>;
  setShare(state: Model["share"]): void;
  /** Calls `listener` instead of resetting a host whose watchdog device has expired. */
  onWatchdog?(listener: (host: Host) => void): void;
  /** Describes what the storage has yet to do. */
  awaited?(): Promise<readonly string[]>;
  /** Keeps the folder after the test. */
  keepLogs(): void;
}

export interface EquipmentOptions {
  readonly model: Model;
  /** The checkout that provides the agents and commands. @default this one */
  readonly checkout: string | undefined;
}

/** The name, in the equipment's folder, of the script that `berth policy edit` runs. */
export const editorName = "editor";

export const addBridges = "for name in br0 br1; do ip link add $name up type bridge; done";
