import { DiskFencing } from "@berth/agent/storage/fencing/disk-fencing";
import type { RunReason } from "@berth/claims";
import { resolveAgentConfig } from "@berth/runtime/config/agent-config-sources";
import { parseConfigFile } from "@berth/runtime/config/config-file";

export function agentConfigOf(settings: object) {
  const parsed = parseConfigFile("config.yaml", JSON.stringify(settings));
  if (!parsed.ok) throw new Error(parsed.findings.join("\n"));
  return resolveAgentConfig([parsed.agent]);
}

/** The disk fencing of host h2 without the rest of the agent. The returned `state` is the fake protocol state. */
export function fencingOwner(settings: object, disks: readonly string[] = [], powerOnDelayMs?: number) {
  const state = {
    owns: true,
    leaseRemainingMs: 1_000,
    inc: 1,
    peer: { inc: 3 },
    mayRun: undefined as RunReason | undefined,
  };
  const notices: unknown[] = [];
  const codes: string[] = [];
  const diskXml = (path: string) =>
    path.startsWith("/dev/")
      ? `<disk type='block'><source dev='${path}'/></disk>`
      : `<disk type='file'><source file='${path}'/></disk>`;
  const dependencies = {
    agent: agentConfigOf(settings),
    home: { self: "h2", hypervisor: true },
    network: {
      broadcastNotice: (notice: unknown) => notices.push(notice),
    },
    eventLog: { write: ({ code }: { code: string }) => codes.push(code) },
    policy: { promises: new Map() },
    ownership: {
      owns: () => state.owns,
      mayRunGuests: () => state.mayRun,
      standing: () => state,
      gossip: () => [{ entry: { origin: "h1", body: { kind: "host", ...state.peer } } }],
    },
    recordedXml: () => `<domain><devices>${disks.map(diskXml).join("")}</devices></domain>`,
    powerOnDelayMs,
  };
  const fencing = new DiskFencing(dependencies as unknown as ConstructorParameters<typeof DiskFencing>[0]);
  return { fencing, state, notices, codes };
}
