/**
 * Runs in a lab machine, and calls the dead-man's adapters for each line `OPERATION PID` on a socket. It stays
 * running, because loading modules is slow in User-mode Linux.
 */
import { createServer } from "node:net";
import { blockPaths, dependedPaths, GuestStorage, hasOfflineDevice, openFiles, unblockPaths } from "@berth/storage";

const storage = new GuestStorage();

function pathsOf(pid: number) {
  storage.record(new Map([[String(pid), { pid, startTicks: 0 }]]));
  return storage.lateWritePaths(String(pid));
}

const operations = {
  paths: pathsOf,
  depended: (pid: number) => dependedPaths(pid, openFiles(pid)),
  offline: (pid: number) => hasOfflineDevice(pid, openFiles(pid)),
  block: (pid: number) => blockPaths(pathsOf(pid) ?? [], true),
  check: (pid: number) => blockPaths(pathsOf(pid) ?? [], false),
  unblock: (pid: number) => unblockPaths(pathsOf(pid) ?? []),
};

export type Operation = keyof typeof operations;

createServer({ allowHalfOpen: true }, (socket) => {
  socket.setEncoding("utf8").once("data", async (line: string) => {
    const [operation, pid] = line.trim().split(" ");
    socket.end(JSON.stringify((await operations[operation as Operation](Number(pid))) ?? null));
  });
}).listen("/run/paths.sock");
