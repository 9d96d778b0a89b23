/**
 * Node buffers without limit what a hung log daemon does not read, and exits when the daemon is gone. The dead-man must
 * survive both, so excess lines are counted and dropped, and write errors are ignored.
 */
import type { Writable } from "node:stream";

/** Limit on buffered bytes. @default 256 KiB: thousands of lines */
const bufferedBytesMax = 256 * 1024;

export function boundedLog(stream: Writable): (line: string) => void {
  let dropped = 0;
  stream.on("error", () => {});
  return (line) => {
    if (stream.writableLength > bufferedBytesMax) {
      dropped += 1;
      return;
    }
    if (dropped > 0) stream.write(`warning LOG_DROPPED ${dropped} lines were not written\n`);
    dropped = 0;
    stream.write(`${line}\n`);
  };
}
