/** firewalld and ufw are only downloaded here. Test hosts install them, so that they never touch this machine's firewall. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";

export const firewallPackages = "/var/tmp/berth-firewall-packages";

export function downloadFirewallPackages(): void {
  const download = "apt-get download firewalld python3-firewall python3-nftables gir1.2-nm-1.0 libnm0 ufw";
  const draft = mkdtempSync(`${firewallPackages}-`);
  try {
    execFileSync("sh", ["-c", `${download} || { apt-get update && ${download}; }`], { cwd: draft, stdio: "pipe" });
    // Another checkout may have been faster.
    if (!existsSync(firewallPackages)) renameSync(draft, firewallPackages);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}
