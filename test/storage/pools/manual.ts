/** The commands that lead from bare machines to a guest in a pool, from the page of each storage and the tutorial. */
import { readFileSync } from "node:fs";
import { readTranscript } from "../../support/transcript/transcript.ts";

const pages = { drbd: "drbd", dir: "nfs", rbd: "ceph" };

export type PoolType = keyof typeof pages;

function stepsOf(page: string, title: string) {
  const sections = readTranscript(readFileSync(new URL(`../../../docs/${page}.md`, import.meta.url), "utf8"));
  return sections.find((each) => each.title === title)?.steps.filter((step) => step.kind === "typed") ?? [];
}

export function documented(type: PoolType) {
  return {
    prepare: stepsOf(pages[type], "Prepare the hosts"),
    fleet: [...stepsOf("tutorial", "Install"), ...stepsOf("tutorial", "Create the fleet")],
    add: stepsOf(pages[type], "Add the pool"),
    guests: stepsOf("pools", "Create guests"),
  };
}

/** The test machines have the packages already, and no network from which to fetch them. */
export function preparation(type: PoolType, host: string): string {
  const steps = documented(type).prepare.filter((step) => step.host === host && !step.command.startsWith("apt-get "));
  return steps.map(({ command }) => command).join("\n");
}

/** Creates the files and the bridge that the page assumes. The image halts, and its second MiB holds ones. */
export const createImage = String.raw`printf '\372\364%508s\125\252' >image.raw; truncate -s 2M image.raw
  qemu-io -f raw -c 'write -P 1 1M 1M' image.raw; qemu-img convert -O qcow2 image.raw debian.qcow2; chmod 600 debian.qcow2
  echo ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${"B".repeat(43)} >key.pub; [ -e /dev/net/tun ] || modprobe tun; ip link add br0 up type bridge`;

/** The test's storage is too small for the default sizes. */
export const smallGuest = "--disk 4M --memory 64M --cpus 1";

/** Kills the agent once `appeared` shows the volume of a clone, and waits until the next agent has ended that job. */
export const interruptedClone = (appeared: string) => `berth clone web cut --down --pool main >/dev/null 2>&1 &
  until ${appeared} | grep -q berth-cut; do kill -0 $! || exit 1; sleep 0.2; done
  systemctl kill --kill-whom=main -s KILL berth-agent
  until berth get jobs 2>/dev/null | grep 'clone web cut' | grep -Ewo 'done|undone|failed'; do sleep 3; done | head -n 1`;
