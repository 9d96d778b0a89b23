import { Transform } from "node:stream";
import { fileLimits, formatFileSize } from "@berth/runtime/state/read-file";
import { CliError } from "../core/cli-error.ts";

/** Large enough for the largest policy file after JSON escaping. */
export const maxMessageBytes = 4 * fileLimits.policy.bytes;
const maxHeaderBytes = 8 * 1024;

/** Fails on a header that announces an oversized message, because the library would buffer any size. */
export function limitMessages(): Transform {
  let header = "";
  let bodyLeft = 0;
  return new Transform({
    transform(chunk: Buffer, _encoding, done) {
      for (let at = 0; at < chunk.length; ) {
        if (bodyLeft > 0) {
          const skipped = Math.min(bodyLeft, chunk.length - at);
          bodyLeft -= skipped;
          at += skipped;
          continue;
        }
        header += String.fromCharCode(chunk[at++] ?? 0);
        if (header.length > maxHeaderBytes) return done(refusal("a message's header", maxHeaderBytes));
        if (!header.endsWith("\r\n\r\n")) continue;
        bodyLeft = Number(/^content-length:\s*(\d+)/im.exec(header)?.[1] ?? 0);
        header = "";
        if (bodyLeft > maxMessageBytes)
          return done(refusal(`a message of ${formatFileSize(bodyLeft)}`, maxMessageBytes));
      }
      done(null, chunk);
    },
  });
}

function refusal(what: string, limit: number): CliError {
  return new CliError("MESSAGE_TOO_LARGE", `${what} exceeds the limit of ${formatFileSize(limit)}`, {
    remedy: "Check that the editor sends only policy files to this server, and restart it.",
  });
}
