/** Runs on a lab machine in the agent's sandbox and makes its storage calls, one JSON request per connection. */

import { rmSync } from "node:fs";
import { createServer } from "node:net";
import { hostname } from "node:os";
import { text } from "node:stream/consumers";
import {
  type Acquisition,
  acquireDisk,
  cachedMetadataOf,
  classifyDisk,
  diskHost,
  findInactiveVolumes,
  inspectDisks,
  runTool,
  ScsiReservations,
  scsiUnitsOf,
} from "@berth/storage";
import { setGuestDiskFinder } from "@berth/storage/volumes";

export interface Request {
  readonly call: keyof typeof calls;
  readonly paths: readonly string[];
  readonly purpose?: Acquisition["purpose"];
  /** This host's incarnation. Setting it enables SCSI reservations. */
  readonly inc?: number;
  readonly formerOwners?: readonly { readonly host: string; readonly inc: number }[];
  readonly hasClaim?: boolean;
  /** Device nodes that no guest on this host uses anymore. */
  readonly idle?: readonly string[];
  readonly guestDisks?: readonly string[];
}

export interface Reply {
  /** For each path: the call's result, or `{ error }`. */
  readonly results: readonly unknown[];
  readonly commands: readonly string[];
}

let request: Request;
let commands: string[] = [];
const run: typeof runTool = (command, options) => {
  commands.push(command.join(" "));
  return runTool(command, options);
};
const host = { self: hostname(), run, secret: async () => undefined };
const reservations = new ScsiReservations({
  run,
  incarnation: () => ({ host: host.self, inc: request.inc ?? 0 }),
  idleDevices: () => request.idle ?? [],
});
setGuestDiskFinder(async () => request.guestDisks ?? []);
const sourceOf = (place: string) => ({ type: "block", place, servers: [] });
const classify = (path: string) => classifyDisk(sourceOf(path), diskHost());

const calls = {
  async inspect(path: string) {
    const [{ status, ids } = {}] = await inspectDisks([sourceOf(path)], diskHost(), host.self);
    const { backend, identity, location } = classify(path);
    const why = status && "why" in status ? status.why : undefined;
    return { is: status?.is, why, ids, identity, backend: backend.name, store: backend.store?.(location) };
  },
  async acquire(path: string) {
    const { purpose = "start", inc, formerOwners = [], hasClaim = true } = request;
    const requireClaim = () => {
      if (!hasClaim) throw new Error("no claim");
    };
    const reserve: Acquisition["reserve"] = async (device) => {
      for (const unit of scsiUnitsOf(device)) await reservations.secure(unit, { formerOwners, requireClaim });
    };
    const { backend, location } = classify(path);
    const common = { ...host, guest: path, purpose, formerOwners: [], requireClaim, warn: () => {} };
    await acquireDisk({ backend, location }, { ...common, reserve: inc === undefined ? undefined : reserve });
  },
  async maintain(path: string) {
    const { device } = classify(path).location;
    for (const unit of device ? scsiUnitsOf(device) : []) await reservations.maintain(unit);
  },
  metadata: (path: string) => cachedMetadataOf(classify(path)),
  release: (path: string) => classify(path).backend.release?.(classify(path).location, host),
  probe: (path: string) => classify(path).backend.probe?.(classify(path).location, host),
  advise: (path: string) => classify(path).backend.advise?.(classify(path).location, host),
};

rmSync("/run/berth/calls", { force: true });
createServer({ allowHalfOpen: true }, async (socket) => {
  request = JSON.parse(await text(socket.iterator({ destroyOnReturn: false })));
  commands = [];
  await findInactiveVolumes(request.paths.map(sourceOf), diskHost());
  const attempt = async (path: string) => await calls[request.call](path);
  const results = await Promise.all(
    request.paths.map((path) => attempt(path).catch(({ message }) => ({ error: message }))),
  );
  socket.end(JSON.stringify({ results, commands } satisfies Reply));
}).listen("/run/berth/calls");
