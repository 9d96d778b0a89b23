import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import {
  connectionsOf,
  destroyConnections,
  GuestStorage,
  openFiles,
  probeConnectionDestroy,
  tcpConnections,
} from "@berth/storage";
import { expect, test, vi } from "vitest";
import { isAlive, processAt } from "../../src/libvirt/guest-process.ts";

test.each(["127.0.0.1", "::1"])("finds a process's connection over %s, and destroys it", async (address) => {
  const arrived: Socket[] = [];
  const server = createServer((socket) => void arrived.push(socket.pause().on("error", () => {})));
  await once(server.listen(0, address), "listening");
  const { port } = server.address() as AddressInfo;
  const socket = connect(port, address);
  const ended = once(socket, "error");
  await once(socket, "connect");

  const ours = connectionsOf(openFiles(process.pid), tcpConnections()).filter(({ remote }) =>
    remote.endsWith(`:${port}`),
  );
  expect(ours).toHaveLength(1);
  if ((await probeConnectionDestroy()) === undefined) {
    expect(await destroyConnections(ours)).toBe(1);
    expect((await ended)[0]).toMatchObject({ code: "ECONNABORTED" });
    expect(await destroyConnections(ours)).toBe(0);
  }
  for (const other of arrived) other.destroy();
  socket.destroy();
  server.close();
});

test("a process is alive while any of its threads is, even after the main thread has exited", async () => {
  const program = `
import ctypes, platform, threading, time, sys
threading.Thread(target=time.sleep, args=(60,)).start()
sys.stdin.readline()
ctypes.CDLL(None).syscall(93 if platform.machine() == "aarch64" else 60, 0)`;
  const child = spawn("python3", ["-c", program], { stdio: ["pipe", "ignore", "ignore"] });
  const before = await vi.waitFor(() => {
    const found = processAt(child.pid ?? 0);
    if (found === undefined) throw new Error("it has not started");
    return found;
  });
  child.stdin.end("\n");
  // Once the main thread has exited, procfs lists no open files for the process.
  await vi.waitFor(() => expect(openFiles(before.pid)).toEqual([]), { timeout: 10_000 });
  expect(isAlive(before)).toBe(true);
  child.kill("SIGKILL");
  await once(child, "exit");
  expect(isAlive(before)).toBe(false);
});

test("destroys the connection of a crashed process with its unsent writes, and leaves that of a live one", async () => {
  const server = createServer({ pauseOnConnect: true });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const accepted = once(server, "connection");
  const program = `import socket; socket.create_connection(("127.0.0.1", ${port})).sendall(bytes(50_000_000))`;
  const child = spawn("python3", ["-c", program], { stdio: "ignore" });
  const [peer] = await accepted;
  // The columns are the remote port, the state and the number of unsent bytes.
  const unsent = new RegExp(`:${port.toString(16).padStart(4, "0")} .. (?!0{8})`, "i");
  const hasUnsent = () => unsent.test(readFileSync("/proc/net/tcp", "utf8"));
  await expect.poll(hasUnsent).toBe(true);
  const storage = new GuestStorage();
  storage.record(new Map([["g", { pid: child.pid ?? 0, startTicks: 0 }]]));
  storage.severOrphans();
  const canDestroy = (await probeConnectionDestroy()) === undefined;
  child.kill("SIGKILL");
  await once(child, "exit");
  expect(hasUnsent()).toBe(true);
  storage.severOrphans();
  await expect.poll(hasUnsent, { timeout: 10_000 }).toBe(!canDestroy);
  peer.destroy();
  server.close();
});
