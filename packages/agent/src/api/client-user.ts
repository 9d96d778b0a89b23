import { spawn } from "node:child_process";
import type { Socket } from "node:net";
import { text } from "node:stream/consumers";

/** Node cannot read SO_PEERCRED. Perl can, and is part of every Debian system. */
const script = 'open my $s, "<&=3" or die; print +(unpack "iII", getsockopt($s, SOL_SOCKET, SO_PEERCRED) // die)[1]';

/** Returns the effective user ID with which the client of a Unix socket has connected, or undefined if it is unknown. */
export async function clientUserId(socket: Socket | null): Promise<number | undefined> {
  // Given the socket itself, `spawn` would stop reading from it.
  const fd = (socket as { _handle?: { fd?: number } } | null)?._handle?.fd ?? -1;
  if (fd < 0) return undefined;
  const child = spawn("perl", ["-MSocket", "-e", script], { stdio: ["ignore", "pipe", "ignore", fd], timeout: 10_000 });
  child.on("error", () => {});
  const output = child.stdout === null ? "" : await text(child.stdout).catch(() => "");
  return /^\d+$/.test(output) ? Number(output) : undefined;
}
