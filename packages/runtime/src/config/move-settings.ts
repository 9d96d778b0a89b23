/** How one guest moves; a command may say otherwise than the configuration. */
export interface MoveTuning {
  /** MiB/s for the memory and for each disk. @default 0: no limit */
  readonly bandwidth: number;
  /** The guest is stopped once the rest of its memory can be sent within this time. @default 300, as QEMU has it */
  readonly maxPauseMs: number;
  /** Slows down a guest that writes faster than the link carries. @default true: it loses nothing */
  readonly autoConverge: boolean;
  /** Seconds of sending memory after which the rest follows the guest. @default 0, never: a failure from then on costs a boot */
  readonly postCopyAfter: number;
}

/** `moves` of the configuration. */
export interface MoveSettings extends MoveTuning {
  /** Open while a guest moves here. @default 7949 */
  readonly port: number;
  /** This host's address on a network for moves. @default "": where its peers reach it */
  readonly address: string;
  /** Seconds for which a host that shuts down moves its guests live. @default 0: a failing battery does not wait */
  readonly atShutdown: number;
}

/** The reasons stand at each setting. */
export const defaultMoveSettings: MoveSettings = {
  bandwidth: 0,
  maxPauseMs: 300,
  autoConverge: true,
  postCopyAfter: 0,
  port: 7949,
  address: "",
  atShutdown: 0,
};
