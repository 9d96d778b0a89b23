import { execFileSync } from "node:child_process";
import { chmodSync, copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** One certificate covers all addresses. Both ends verify each other, as in Berth's migrations. */
export function migrationCertificates(addresses: readonly string[]): Disposable & { readonly qemuSettings: string[] } {
  const directory = mkdtempSync(join(tmpdir(), "berth-bench-x509-"));
  const make = (name: string, extensions: readonly string[], ...more: readonly string[]) => {
    const key = `-newkey rsa:2048 -nodes -keyout ${name}-key.pem -out ${name}-cert.pem -subj /CN=${name} -days 1`;
    const added = extensions.flatMap((extension) => ["-addext", extension]);
    const args = ["req", "-x509", "-config", "/dev/null", ...key.split(" "), ...added, ...more];
    execFileSync("openssl", args, { cwd: directory, stdio: "pipe" });
  };
  make("ca", ["basicConstraints=critical,CA:TRUE", "keyUsage=keyCertSign"]);
  const names = `subjectAltName=${addresses.map((address) => `IP:${address}`).join(",")}`;
  const usage = ["keyUsage=digitalSignature,keyEncipherment", "extendedKeyUsage=serverAuth,clientAuth"];
  make("server", ["basicConstraints=CA:FALSE", names, ...usage], "-CA", "ca-cert.pem", "-CAkey", "ca-key.pem");
  // QEMU reads the files as an unprivileged user.
  chmodSync(directory, 0o755);
  chmodSync(join(directory, "server-key.pem"), 0o644);
  for (const part of ["key", "cert"])
    copyFileSync(join(directory, `server-${part}.pem`), join(directory, `client-${part}.pem`));
  return {
    qemuSettings: [`migrate_tls_x509_cert_dir = "${directory}"`, "migrate_tls_x509_verify = 1"],
    [Symbol.dispose]: () => rmSync(directory, { recursive: true, force: true }),
  };
}
