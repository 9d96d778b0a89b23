import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { connect, type PeerCertificate } from "node:tls";
import { ownLoopback } from "../loopback.ts";
import { buildSimulator } from "./build.ts";

export interface SimulatedVsphere {
  /** `127.x.y.z:port` */
  readonly address: string;
  /** SHA-256 fingerprint of the server's certificate. */
  readonly fingerprint: string;
  readonly certificateFile: string;
  readonly loginFile: string;
  /** Connection URI, including the fingerprint and the login file. */
  readonly uri: string;
  stop(): Promise<void>;
}

export async function startVsphere(kind: "host" | "vcenter" = "host"): Promise<SimulatedVsphere> {
  const folder = mkdtempSync(join(tmpdir(), "berth-vsphere-"));
  const program = buildSimulator();
  const server = spawn(program, [`${ownLoopback()}:0`, ...(kind === "host" ? [] : [kind])], {
    stdio: ["pipe", "pipe", "ignore"],
    // The simulator creates its datastores as temporary directories.
    env: { ...process.env, TMPDIR: folder },
  });
  const [line] = (await once(createInterface(server.stdout), "line")) as [string];
  const address = line.replace("ready ", "");
  const [host = "", port = ""] = address.split(":");
  const { fingerprint256: fingerprint, raw } = await certificateOf(host, Number(port));
  const certificateFile = join(folder, "authority.pem");
  writeFileSync(certificateFile, `-----BEGIN CERTIFICATE-----\n${raw.toString("base64")}\n-----END CERTIFICATE-----\n`);
  const loginFile = join(folder, "login.yaml");
  writeFileSync(loginFile, "user: berth\npassword: 'right'\n", { mode: 0o600 });
  return {
    address,
    fingerprint,
    certificateFile,
    loginFile,
    uri: `esx://${address}/?fingerprint=${fingerprint}&login=${loginFile}`,
    stop: async () => {
      const ended = once(server, "exit");
      server.stdin.end();
      await ended;
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

async function certificateOf(host: string, port: number): Promise<PeerCertificate> {
  const socket = connect({ host, port, rejectUnauthorized: false });
  await once(socket, "secureConnect");
  const certificate = socket.getPeerCertificate();
  socket.destroy();
  return certificate;
}
