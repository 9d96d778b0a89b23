/** A private libvirtd with N small guests on libvirt's test driver, and policies that promise exactly these guests. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Connection, connect } from "node-libvirt";
import { type PrivateLibvirtd, startTestDriverLibvirtd } from "../support/libvirtd.ts";
import { type RecordingProxy, startRecordingProxy } from "../support/recording-proxy.ts";

export type GuestState = "running" | "down";

export interface Fleet {
  readonly count: number;
  readonly condition: GuestState;
  /** Direct URI of the daemon, in the long form that virsh and cf-agent also accept. */
  readonly uri: string;
  /** URI of the same daemon through a proxy that counts calls. */
  readonly countedUri: string;
  readonly proxy: RecordingProxy;
  /** Kept open because the test driver loses its state when its last connection closes. */
  readonly connection: Connection;
  [Symbol.asyncDispose](): Promise<void>;
}

/** With `fill` false the daemon stays empty, for convergence runs that create all guests. */
export async function startFleet(count: number, condition: GuestState, fill = true): Promise<Fleet> {
  const host = await startTestDriverLibvirtd();
  try {
    const connection = await connect(host.testUri());
    const proxy = await startRecordingProxy(host.socketPath);
    if (fill) await fillDaemon(connection, count, condition);
    return fleetOf({ host, connection, proxy, count, condition });
  } catch (error) {
    await host.stop();
    throw error;
  }
}

interface FleetDependencies {
  readonly host: PrivateLibvirtd;
  readonly connection: Connection;
  readonly proxy: RecordingProxy;
  readonly count: number;
  readonly condition: GuestState;
}

function fleetOf({ host, connection, proxy, count, condition }: FleetDependencies): Fleet {
  return {
    count,
    condition,
    uri: host.testUri(),
    countedUri: `test+unix:///default?socket=${proxy.socketPath}`,
    proxy,
    connection,
    async [Symbol.asyncDispose]() {
      await connection.close();
      await proxy[Symbol.asyncDispose]();
      await host.stop();
    },
  };
}

export function guestName(index: number): string {
  return `guest-${index}`;
}

function guestXml(name: string): string {
  return `<domain type='test'>
  <name>${name}</name>
  <memory unit='KiB'>65536</memory>
  <vcpu>1</vcpu>
  <os><type arch='x86_64'>hvm</type></os>
</domain>`;
}

/** Defines the guests in two concurrent loops to shorten the setup, which is not measured. */
async function fillDaemon(connection: Connection, count: number, condition: GuestState): Promise<void> {
  const fillLane = async (first: number): Promise<void> => {
    for (let index = first; index < count; index += 2) {
      const domain = await connection.domains.define(guestXml(guestName(index)));
      if (condition === "running") await connection.domains.create(domain);
    }
  };
  await Promise.all([fillLane(0), fillLane(1)]);
}

export interface PolicyInit {
  readonly state: string;
  readonly withSpec: boolean;
}

/** Writes one promise per guest, as an inventory would, in a policy that both cf-agent and Berth accept. */
export function writePolicy(directory: string, count: number, init: PolicyInit): string {
  const path = join(directory, `${init.state}-${count}${init.withSpec ? "-spec" : ""}.cf`);
  const names = Array.from({ length: count }, (_, index) => guestName(index));
  const promises = names.map((name) => promiseOf(name, init)).join("\n");
  const bodies = init.withSpec ? names.map(bodyOf).join("\n") : "";
  const text = `body common control
{
  bundlesequence => { "fleet" };
}

bundle agent fleet
{
guest_environments:
${promises}}
${bodies}`;
  // cf-agent refuses a policy that other users can write.
  writeFileSync(path, text, { mode: 0o600 });
  return path;
}

function promiseOf(name: string, { state, withSpec }: PolicyInit): string {
  const spec = withSpec ? `    environment_resources => ${bodyName(name)},\n` : "";
  return `  "${name}"
${spec}    environment_type => "test",
    environment_host => "any",
    environment_state => "${state}";
`;
}

function bodyOf(name: string): string {
  return `body environment_resources ${bodyName(name)}
{
  env_spec => "${guestXml(name)}";
}
`;
}

function bodyName(name: string): string {
  return name.replaceAll("-", "_");
}

export function writeIteratedPolicy(directory: string, count: number): string {
  const path = join(directory, `iterated-${count}.cf`);
  const names = Array.from({ length: count }, (_, index) => `"${guestName(index)}"`).join(", ");
  const text = `body common control
{
  bundlesequence => { "fleet" };
}

bundle agent fleet
{
vars:
  "guest" slist => { ${names} };

guest_environments:
  "$(guest)"
    environment_resources => small("$(this.promiser)"),
    environment_type => "test",
    environment_host => "any",
    environment_state => "create";
}

body environment_resources small(name)
{
  env_spec => "${guestXml("$(name)")}";
}
`;
  writeFileSync(path, text, { mode: 0o600 });
  return path;
}
