/** Sets up the NFS fence as the manual describes: sshd on the server, and a key with a forced command. */
import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { addressOf, type HostName, type Machine } from "./machine.ts";

const scripts = join(import.meta.dirname, "../../../deploy/fence");

export interface NfsFence {
  readonly agent: string;
  /** Parameters common to all hosts. The files that they name are in the lab's directory, which every machine sees. */
  readonly parameters: Readonly<Record<string, string>>;
  /** The `fencing` line for each host's configuration. */
  readonly config: string;
}

/** @param moreAddresses further client addresses that the key may expire, besides those of the hosts */
export async function startNfsFence(
  server: Machine,
  hosts: readonly HostName[],
  moreAddresses: readonly string[] = [],
): Promise<NfsFence> {
  const key = join(dirname(server.directory), "nfs-fence-key");
  const hostKey = join(server.directory, "ssh-host-key");
  const knownHosts = `${key}.known_hosts`;
  for (const file of [key, hostKey])
    if (!existsSync(file)) execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", file]);
  const command = ["/usr/local/sbin/nfsd-expire", ...hosts.map(addressOf), ...moreAddresses].join(" ");
  await server.run(`
    install -D ${scripts}/nfsd-expire /usr/local/sbin/nfsd-expire
    echo ${server.address} ${readFileSync(`${hostKey}.pub`, "utf8").trim()} >${knownHosts}
    mkdir -p /run/sshd /etc/ssh
    echo 'restrict,command="${command}"' "$(cat ${key}.pub)" >/etc/ssh/fence_keys
    grep -q ^sshd: /etc/passwd || echo sshd:x:991:65534::/run/sshd:/bin/false >>/etc/passwd
    # Bash would read the start-up files of the test machine's root.
    sed -i 's|^root:.*|root:*:0:0::/run:/bin/sh|' /etc/passwd
    /usr/sbin/sshd -f /dev/null -h ${hostKey} -E /run/sshd.log -o AuthorizedKeysFile=/etc/ssh/fence_keys -o PasswordAuthentication=no
    until [ -e /run/sshd.pid ]; do sleep 0.1; done`);
  // The agent's unit has a private /tmp, which would hide a checkout in that directory.
  const agent = join(dirname(server.directory), "fence_nfsd");
  copyFileSync(join(scripts, "fence_nfsd"), agent);
  const parameters = { ip: server.address, identity_file: key, known_hosts: knownHosts };
  const plugs = Object.fromEntries(hosts.map((host) => [host, { plug: addressOf(host) }]));
  const config = `fencing: ${JSON.stringify({ devices: { nfs: { agent, parameters, hosts: plugs } } })}`;
  return { agent, parameters, config };
}
