/** Serves a guest's VNC display on a local Unix socket. Each viewer gets its own session with the current owner. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { shellWord } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import { CliError } from "../core/cli-error.ts";
import { relay } from "./attachment.ts";
import { InputQueue } from "./input-queue.ts";
import { type ConsoleRun, outcomeText } from "./serial.ts";

/** Node silently truncates longer socket paths. */
const pathBytesMax = 107;

export async function forwardDisplay(run: ConsoleRun, wanted: string | undefined): Promise<void> {
  const { client, session, request, first, interrupt } = run;
  // The first session only served to check that the display is reachable.
  await client.console(first.host, "close", { session: first.session });
  const directory = wanted === undefined ? mkdtempSync(join(tmpdir(), "berth-vnc-")) : undefined;
  const path = resolve(wanted ?? `${directory}/vnc.sock`);
  const server = createServer({ allowHalfOpen: true }, (viewer) => void serveViewer(run, viewer));
  try {
    await listenPrivately(server, path);
    session.data(`${path}\n`);
    session.note(`Forwarding the display of ${request.guest} on ${first.host} until interrupted.`);
    session.note(`  Here:      vncviewer ${shellWord(path)}`);
    session.note(`  Elsewhere: ssh -L ${shellWord(`5900:${path}`)} ${session.host}, then vncviewer localhost:0`);
    if (!interrupt.aborted) await once(interrupt, "abort");
  } finally {
    server.close();
    if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
  }
}

async function listenPrivately(server: Server, path: string): Promise<void> {
  const remedy = "Give --listen a short, unused path in a directory that you can write.";
  if (Buffer.byteLength(path) > pathBytesMax)
    throw new CliError("USAGE", `${path}: a socket path can have at most ${pathBytesMax} bytes`, { remedy });
  // Use the umask, because a later chmod would leave a window in which other users could connect.
  const umask = process.umask(0o177);
  try {
    await once(server.listen(path), "listening");
  } catch (cause) {
    throw new CliError("USAGE", `cannot listen on ${path} (${(cause as NodeJS.ErrnoException).code})`, { remedy });
  } finally {
    process.umask(umask);
  }
}

/** A VNC connection has state that cannot follow the guest, so the viewer has to reconnect after a migration. */
async function serveViewer({ client, session, request, interrupt }: ConsoleRun, viewer: Socket): Promise<void> {
  const left = new AbortController();
  const leave = () => left.abort();
  const local = { input: new InputQueue(viewer), output: viewer, onInputSent: leave };
  viewer.on("error", leave);
  try {
    const attachment = await client.attach(request);
    session.note(`A viewer is connected to ${request.guest} on ${attachment.host}.`);
    const outcome = await relay(client, attachment, local, AbortSignal.any([interrupt, left.signal]));
    if (outcome.reason === "closed")
      session.note(`The display on ${attachment.host} has closed; reconnect the viewer.`);
    else if (outcome.reason !== "detached")
      session.note(`${outcomeText(outcome, request.guest, attachment.host)}; reconnect the viewer.`);
  } catch (error) {
    session.note(`A viewer was disconnected: ${reasonOf(error)}.`);
  } finally {
    if (viewer.writableLength > 0) viewer.destroy();
    else viewer.destroySoon();
  }
}
