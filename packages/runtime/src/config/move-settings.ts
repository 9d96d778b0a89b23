/** Live migration parameters; a command may override them. */
export interface MoveTuning {
  /** Bandwidth limit in MiB/s, for the memory and for each disk. @default 0: no limit */
  readonly bandwidth: number;
  /** Maximum downtime. @default 300, as in QEMU */
  readonly maxPauseMs: number;
  /** Throttles a guest that dirties memory faster than the link can carry it. @default true */
  readonly autoConverge: boolean;
  /** Seconds after which to switch to post-copy. @default 0, never: a failure during post-copy restarts the guest */
  readonly postCopyAfter: number;
}

export interface MoveSettings extends MoveTuning {
  /** Port of the migration endpoint, which is open only during an incoming migration. @default 7949 */
  readonly port: number;
  /** This host's address on a dedicated migration network. @default "": the address at which its peers reach it */
  readonly address: string;
  /** If both hosts set this, the hypervisors send memory directly, unencrypted and unauthenticated. @default false */
  readonly direct: boolean;
  /** Seconds for live migrations at host shutdown. @default 0, because a shutdown on a failing battery cannot wait */
  readonly atShutdown: number;
}

export const defaultMoveSettings: MoveSettings = {
  bandwidth: 0,
  maxPauseMs: 300,
  autoConverge: true,
  postCopyAfter: 0,
  port: 7949,
  address: "",
  direct: false,
  atShutdown: 0,
};

/** Returns the ports on which hypervisors listen for direct migrations: the 16 after `port`. */
export function directPorts({ port }: Pick<MoveSettings, "port">): number[] {
  return Array.from({ length: 16 }, (_, index) => port + 1 + index).filter((each) => each <= 65_535);
}
