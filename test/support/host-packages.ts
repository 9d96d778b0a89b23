/** Packages that are installed only in test hosts, so that they never affect this machine's firewall, mail or power. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";

export const firewallPackages = "/var/tmp/berth-firewall-packages";
export const sitePackages = "/var/tmp/berth-site-packages";

export function downloadFirewallPackages(): void {
  download(firewallPackages, "apt-get download firewalld python3-firewall python3-nftables gir1.2-nm-1.0 libnm0 ufw");
}

/** Each group gets a directory, with the dependencies that this machine lacks. The two mail programs conflict. */
export function downloadSitePackages(): void {
  const groups = {
    nut: "nut-server nut-client",
    smtpd: "python3-aiosmtpd",
    msmtp: "msmtp-mta",
    exim: "exim4-daemon-light",
  };
  const commands = Object.entries(groups).map(([name, packages]) => {
    const missing = `apt-get -s --no-install-recommends install ${packages} | awk '/^Inst/ { print $2 }'`;
    return `(mkdir -p ${name} && cd ${name} && apt-get download ${packages} $(${missing}))`;
  });
  download(sitePackages, commands.join(" && "));
}

function download(directory: string, command: string): void {
  const draft = mkdtempSync(`${directory}-`);
  try {
    execFileSync("sh", ["-c", `${command} || { apt-get update && ${command}; }`], { cwd: draft, stdio: "pipe" });
    // Another checkout may have completed the download first.
    if (!existsSync(directory)) renameSync(draft, directory);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}
