/** firewalld and ufw are installed only in test hosts, so that they never affect this machine's firewall. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";

export const firewallPackages = "/var/tmp/berth-firewall-packages";

export function downloadFirewallPackages(): void {
  const download = "apt-get download firewalld python3-firewall python3-nftables gir1.2-nm-1.0 libnm0 ufw";
  const draft = mkdtempSync(`${firewallPackages}-`);
  try {
    execFileSync("sh", ["-c", `${download} || { apt-get update && ${download}; }`], { cwd: draft, stdio: "pipe" });
    // Another checkout may have completed the download first.
    if (!existsSync(firewallPackages)) renameSync(draft, firewallPackages);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}
