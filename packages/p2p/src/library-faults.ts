/**
 * libp2p writes to streams from its own callbacks. If the connection has just closed, the write throws where no caller
 * can catch the error. The agent tolerates such an uncaught error if it reports a closed stream or connection and has
 * no Berth code on its stack. Any other uncaught error is a bug.
 */

/** From @libp2p/interface, errors.ts. */
const closedErrorNames: ReadonlySet<string> = new Set([
  "StreamStateError",
  "StreamClosedError",
  "StreamResetError",
  "StreamAbortedError",
  "MuxerClosedError",
  "ConnectionClosedError",
  "ConnectionClosingError",
  "UnexpectedEOFError",
]);

/** Matches the source paths of libp2p and of the patches that replace its methods. */
export const libp2pSource = /\/node_modules\/(@libp2p|libp2p)\/|\/p2p\/src\/patches\//;
/** File name prefix of the bundles that contain the sources matched by `libp2pSource`, and no other Berth code. */
export const libp2pChunk = "vendor-libp2p";

const libp2pFrame = new RegExp(`${libp2pSource.source}|/${libp2pChunk}[^/]*\\.[cm]js:`);
/** Frames of Node, built-ins and other packages. Berth's files end in .ts, .mjs or .cjs, even below node_modules. */
const neutralFrame = /[ (]node:|\(<anonymous>\)$|\(index \d+\)$|\/node_modules\/.*\.js:\d+:\d+\)?$/;

function isConnectionFault(error: unknown): error is Error {
  if (!(error instanceof Error) || !closedErrorNames.has(error.name)) return false;
  const frames = (error.stack ?? "").split("\n").filter((line) => line.startsWith("    at "));
  const others = frames.filter((frame) => !libp2pFrame.test(frame));
  return others.length < frames.length && others.every((frame) => neutralFrame.test(frame));
}

/** Also receives unhandled rejections, through Node's default. The returned function removes the handler. */
export function watchUncaught(listeners: {
  readonly onConnectionFault: (error: Error) => void;
  readonly onBug: (error: unknown) => void;
}): () => void {
  // A write passes through several layers of libp2p, which could push its caller off V8's default of ten frames.
  Error.stackTraceLimit = Math.max(Error.stackTraceLimit, 30);
  const onError = (error: unknown) => {
    if (isConnectionFault(error)) listeners.onConnectionFault(error);
    else listeners.onBug(error);
  };
  process.on("uncaughtException", onError);
  return () => void process.off("uncaughtException", onError);
}
