import { spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import type { ProcessIdentity } from "@berth/claims";
import { expect, onTestFinished, test } from "vitest";
import { GuestStorage } from "../src/guest-storage.ts";

test("a connection that a guest opens after many unchanged scans is recorded by the next one", async () => {
  const server = createServer((socket) => socket.resume()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const child = spawn("bash", ["-c", `echo; read; exec 5<>/dev/tcp/127.0.0.1/${port}; echo; read`]);
  onTestFinished(() => void [child.kill(), server.close()]);
  const [storage, guest] = [new GuestStorage(), { pid: child.pid } as ProcessIdentity];
  const scan = () => {
    storage.record(new Map([["db1", guest]]));
    return storage.isRemote("db1", guest);
  };
  await once(child.stdout, "data");
  expect([scan(), scan(), scan()]).toEqual([false, false, false]);
  child.stdin.write("\n");
  await once(child.stdout, "data");
  expect([scan(), scan(), scan()]).toEqual([true, true, true]);
});
