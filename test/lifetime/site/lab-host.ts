/** A host with its own kernel and systemd. The test reaches its libvirt, its agent and its processes from outside. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";
import { Agent } from "node:http";
import { type Installation, startLibvirt, startService } from "../../storage/lab/hypervisor.ts";
import type { Lab } from "../../storage/lab/lab.ts";
import { type Machine, quote } from "../../storage/lab/machine.ts";
import { Client, type Exit } from "../../support/fleet/client.ts";
import type { Daemon } from "../../support/fleet/fleet-host.ts";
import { addBridges, editorName, type Host } from "./equipment.ts";

const [stateDirectory, libvirtSocket] = ["/run/libvirt/qemu", "/run/libvirt/libvirt-sock"];
const needsMachine = /^(?:fleet (?:join|leave|backup|restore|address)|keys rotate|maintain|converge)\b/;
const relayedSockets = [libvirtSocket, "/run/berth/agent.sock"].map((path, index) => ({ path, port: 24 + index }));

/** Copies the state of each QEMU below `$1/proc` when it changes. It starts no program, which would be slow here. */
const followProcesses = `declare -A known; exec 3<> <(:)
  while ! read -t 0.2 -u 3; do for file in ${stateDirectory}/???.pid; do
    pid=; read -r pid <$file; [ "$pid" ] || continue
    stat=') Z '; read -r stat </proc/$pid/stat; [[ $stat == *') '[TZ]' '* ]] && state=T || state=S
    [ "\${known[$pid]}" ] || mkdir -p $1/proc/$pid
    [ "\${known[$pid]}" = $state ] || echo ") $state " 1<>$1/proc/$pid/stat
    known[$pid]=$state
  done; done 2>/dev/null`;

export class LabHost implements Host {
  readonly name: string;
  readonly address: string;
  readonly root: string;
  readonly stateDir: string;
  readonly machine: Machine;
  readonly #lab: Lab;
  readonly #berth: Installation;
  readonly #attach: () => string;
  /** Each new connection costs the machine a process. */
  readonly #agent = new Agent({ keepAlive: true });
  #relays: readonly ChildProcess[] = [];
  #client: Client | undefined;
  #isReady = false;

  /** @param attach returns the script that prepares the storage at a boot */
  constructor(lab: Lab, machine: Machine, berth: Installation, attach: () => string) {
    this.name = machine.name;
    this.address = machine.address;
    this.root = `${machine.directory}/root`;
    this.stateDir = `${machine.directory}/state`;
    this.machine = machine;
    this.#lab = lab;
    this.#berth = berth;
    this.#attach = attach;
  }

  get isUp(): boolean {
    return this.#isReady;
  }

  get socket(): Host["socket"] {
    return { socketPath: `${this.root}/run/berth/agent.sock`, agent: this.#agent };
  }

  run(script: string): Promise<string> {
    return this.machine.run(script);
  }

  /** A command that needs only the agent and the state directory runs outside the machine, which is much faster. */
  async berth(line: string): Promise<Exit> {
    if (!needsMachine.test(line)) {
      const inside = (...command: string[]) =>
        ["unshare", "--uts", "sh", "-c", `hostname ${this.name}; exec "$@"`, "sh", ...command] as const;
      this.#client ??= new Client({ libvirtd: { inside } }, undefined, {
        USER: "ops",
        VISUAL: `${this.#lab.directory}/${editorName}`,
        BERTH_SOCKET: this.socket.socketPath,
        BERTH_STATE_DIR: this.stateDir,
      });
      return this.#client.run(line);
    }
    const script = `cd /run; USER=ops XDG_CACHE_HOME=/var/lib/cache berth ${line.split(" ").map(quote).join(" ")} 2>&1`;
    return this.machine.attempt(script, { timeoutMs: 3_600_000 }).then(
      ({ status, stdout }) => ({ code: status, output: stdout }),
      () => ({ code: "killed", output: "" }),
    );
  }

  async powerOn(): Promise<void> {
    const { machine, root } = this;
    if (!machine.isOn) await machine.boot();
    rmSync(root, { recursive: true, force: true });
    for (const path of [stateDirectory, "/run/berth"]) mkdirSync(root + path, { recursive: true });
    await machine.run(`
      mkdir -p -m 700 ${this.stateDir}
      mkdir -p ${stateDirectory} /var/lib/drbd /usr/lib/berth /var/lib/berth
      mount --bind ${this.stateDir} /var/lib/berth
      mount --bind ${root}${stateDirectory} ${stateDirectory}
      ln -sfn ${this.#berth.directory} /usr/lib/berth/current
      modprobe tun; ${addBridges}
      ${this.#attach()}
      bash -c ${quote(followProcesses)} bash ${root} &
      ${relayedSockets.map(({ path, port }) => `socat TCP-LISTEN:${port},fork,reuseaddr,nodelay UNIX:${path} &`).join("\n")}`);
    await startLibvirt(machine, this.#berth);
    await machine.run("mkdir -p /etc/berth/policy; echo 'power_up_wait: 0' >/etc/berth/config.yaml; sync");
    this.#relays = relayedSockets.map(({ path, port }) => {
      const ends = [`UNIX-LISTEN:${root}${path},fork`, `TCP:${this.address}:${port},nodelay`];
      const relay = this.#lab.fabric.enter("unshare", "--pid", "--fork", "--kill-child", "socat", ...ends);
      return spawn("setpriv", ["--pdeathsig=KILL", ...relay], { stdio: "ignore" });
    });
    this.#isReady = true;
  }

  async powerCut(): Promise<void> {
    this.#isReady = false;
    await this.machine.powerCut();
    for (const relay of this.#relays) relay.kill("SIGKILL");
    this.#agent.destroy();
    this.#client?.close();
    this.#client = undefined;
  }

  wipe(): void {
    for (const file of ["system", "hook", "state"]) rmSync(`${this.machine.directory}/${file}`, { recursive: true });
  }

  /** A killed agent's unit waits for its restart, because a unit that has failed or stopped would end the standby. */
  async start(daemon: Daemon): Promise<void> {
    const unit = `berth-${daemon}`;
    const isWaiting = (await this.machine.run(`systemctl show -P SubState ${unit}`)) === "auto-restart";
    if (isWaiting) await this.machine.run(`systemctl restart ${unit}`);
    else await startService(this.machine, this.#berth, daemon, "Restart=on-abort\nRestartSec=1d");
  }

  async stopAgent(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const kill = `systemctl kill --kill-whom=main --signal=KILL berth-agent
      until [ "$(systemctl show -P SubState berth-agent)" = auto-restart ]; do sleep 0.5; done`;
    await this.machine.run(signal === "SIGKILL" ? kill : "systemctl stop berth-agent");
  }
}
