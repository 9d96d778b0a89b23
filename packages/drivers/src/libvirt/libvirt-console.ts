/** Each console attachment has its own connection, because an unread stream stalls its whole connection. */
import { once } from "node:events";
import { connect as connectSocket, type NetConnectOpts } from "node:net";
import type { Duplex } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { attributeOf, childNamed, childrenNamed, parseXml, type XmlElement } from "@berth/domain-xml";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { type Connection, connect, type Domain } from "node-libvirt";
import { type ConsoleRequest, consoleInUse, missingDevice, notRunning } from "../guest-console.ts";
import { isDaemonError, isLibvirtCode, isUnknownFlag, libvirtFailure, unreachable } from "./libvirt-failure.ts";

const deadlineMs = 5_000;
/** libvirt frees a console only shortly after the previous client's connection has closed. */
const busyRetries = 5;
const busyRetryMs = 100;
const wildcards: Readonly<Record<string, string>> = { "0.0.0.0": "127.0.0.1", "::": "::1" };

export async function openLibvirtConsole(uri: string, request: ConsoleRequest): Promise<Duplex> {
  const isDisplay = request.device === "vnc";
  // Keepalive is off, because its replies would queue behind unread console output.
  const connection = await connect(uri, { readOnly: isDisplay, keepAlive: false, deadlineMs }).catch((error) => {
    throw unreachable(uri, error);
  });
  try {
    const domain = await connection.domains.lookupByName(request.guest);
    if (domain.id === -1) throw notRunning(request.guest);
    const parsed = parseXml(await connection.domains.xml(domain));
    if (!parsed.ok) throw new AgentError("XML_INVALID", `the definition of ${request.guest} cannot be read`);
    const devices = childNamed(parsed.root, "devices");
    if (devices === undefined) throw missingDevice(request);
    if (!isDisplay) return await openSerial(connection, domain, devices, request);
    const display = await openDisplay(connection, domain, devices, request);
    void connection.close();
    return display;
  } catch (error) {
    void connection.close();
    throw isLibvirtCode(error, "VIR_ERR_NO_DOMAIN") ? notRunning(request.guest) : libvirtFailure(error);
  }
}

async function openSerial(
  connection: Connection,
  domain: Domain,
  devices: XmlElement,
  request: ConsoleRequest,
): Promise<Duplex> {
  const ports = [...childrenNamed(devices, "console"), ...childrenNamed(devices, "serial")];
  const port = ports.find((each) => attributeOf(each, "type") === "pty");
  if (port === undefined) throw missingDevice(request);
  const alias = port === ports[0] ? undefined : childNamed(port, "alias");
  const name = alias && attributeOf(alias, "name");
  let { force } = request;
  for (let attempt = 0; ; attempt++) {
    try {
      return await connection.openConsole(domain, name, { force });
    } catch (error) {
      const isBusy = isDaemonError(error) && /active console session/i.test(error.message);
      if (force && isUnknownFlag(error)) force = false;
      else if (!isBusy) throw error;
      else if (attempt >= busyRetries) throw consoleInUse(request.guest, "another program, such as virsh");
      else await delay(busyRetryMs);
    }
  }
}

async function openDisplay(
  connection: Connection,
  domain: Domain,
  devices: XmlElement,
  request: ConsoleRequest,
): Promise<Duplex> {
  const endpoint = vncEndpoint(devices);
  if (endpoint === undefined) throw missingDevice(request);
  const socket = connectSocket(endpoint).on("error", () => {});
  try {
    await once(socket, "connect", { signal: AbortSignal.timeout(deadlineMs) }).catch((error) => {
      throw new AgentError("OPERATION_FAILED", `cannot connect to the display of ${domain.name}: ${reasonOf(error)}`);
    });
    // If the guest has stopped in the meantime, its port may now belong to another guest.
    if ((await connection.domains.lookupByName(domain.name)).id !== domain.id) throw notRunning(domain.name);
    return socket.setNoDelay();
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

export function vncEndpoint(devices: XmlElement): NetConnectOpts | undefined {
  const graphics = childrenNamed(devices, "graphics").find((each) => attributeOf(each, "type") === "vnc");
  if (graphics === undefined) return undefined;
  const listen = childNamed(graphics, "listen") ?? graphics;
  const path = attributeOf(listen, "socket") ?? attributeOf(graphics, "socket");
  if (path !== undefined) return { path };
  const port = Number(attributeOf(graphics, "port"));
  if (!(port > 0) || attributeOf(listen, "type") === "none") return undefined;
  const address = attributeOf(listen, "address") ?? attributeOf(graphics, "listen") ?? "127.0.0.1";
  return { host: wildcards[address] ?? address, port };
}
