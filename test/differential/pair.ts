/** One guest of the fleet and its twin, to which the steps of one sequence are applied. */
import { mkdirSync, readdirSync } from "node:fs";
import { exitCodes } from "../../packages/cli/src/index.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { agentOf, moveOf } from "../support/fleet/moving-fleet.ts";
import type { PrivateLibvirtd } from "../support/libvirtd.ts";
import { until } from "../support/until.ts";
import { type Command, commands } from "./commands.ts";
import { installScript } from "./guest.ts";
import { hasBootedSinceMark, markRun, type Observation, observe, stateOn } from "./observe.ts";
import { operations } from "./operations.ts";
import { hostFaults, type Sequence } from "./sequences.ts";
import type { Site } from "./site.ts";

const startMs = 45_000;
/** A host starts or migrates only a few guests at a time, so the last one waits for all the others. */
const queuedEachMs = 5_000;
/** How long a difference may last. Reverts and their events wait for the next convergence run. */
const settleMs = 15_000;

export class Pair {
  readonly sequence: Sequence;
  name: string;
  /** The host on which the guest runs or last ran. */
  host: FleetHost;
  /** The number of steps that have begun. */
  begun = 0;
  failure: string | undefined;
  /** The differences that Berth has reported. */
  readonly reported = new Set<string>();
  /** The steps that libvirt has refused on both sides. */
  readonly refused: string[] = [];
  readonly #site: Site;
  readonly #number: number;
  readonly #directories: { readonly shared: string; readonly disk: string };
  #imported: Observation = {};
  /** A host that has lost power cannot be asked for its events. */
  #earlierEvents: readonly string[] = [];
  readonly #eventsOfFormerNames: string[] = [];
  #isOff = false;

  constructor(site: Site, sequence: Sequence, number: number) {
    this.sequence = sequence;
    this.name = `g${number}`;
    this.host = site.fleet.host("h1");
    this.#site = site;
    this.#number = number;
    const shared = `${site.fleet.storage}/${this.name}`;
    this.#directories = {
      shared,
      disk: sequence.storage === "local" ? `/var/lib/libvirt/images/${this.name}` : shared,
    };
  }

  get nextStep(): string | undefined {
    return this.failure === undefined ? this.sequence.steps[this.begun] : undefined;
  }

  async install(): Promise<void> {
    for (const host of [this.#site.twin, ...this.#site.upHosts.map(({ libvirtd }) => libvirtd)])
      for (const directory of Object.values(this.#directories))
        mkdirSync(host.outsidePath(directory), { recursive: true });
    const script = installScript(this.sequence, this.#number);
    await Promise.all([this.#run(this.host.libvirtd, script), this.#run(this.#site.twin, script)]);
    this.#imported = await observe(this.#site.twin, this.name);
    await this.#mark();
  }

  /** Takes the steps up to the next one that involves the whole host. */
  async advance(): Promise<void> {
    for (let step = this.nextStep; step && ![...hostFaults, "begin-migration"].includes(step); step = this.nextStep) {
      this.begun += 1;
      await this.#checked(() => this.#take(step ?? ""));
    }
  }

  async beforeFault(): Promise<void> {
    this.#earlierEvents = await this.#site.eventsOf(this.name);
    if (this.nextStep === "begin-migration") {
      this.begun += 1;
      await this.#migrate("--no-wait --bandwidth 1").catch((error: Error) => {
        this.failure = error.message;
      });
    }
    this.begun += 1;
  }

  /** Ends the job that the fault has interrupted. */
  async endJob(): Promise<void> {
    const { end } = operations[this.sequence.steps[this.begun - 2] ?? ""] ?? {};
    if (end !== undefined)
      await this.#onBoth(end).catch((error: Error) => {
        this.failure = error.message;
      });
  }

  /** @param guests the number of guests that the fault has struck */
  afterFault(fault: string, guests: number): Promise<void> {
    const withinMs = startMs + queuedEachMs * (guests - 1);
    const struck = this.host;
    const isMigrating = async () =>
      /waiting|preparing|disks|memory/.test((await moveOf(struck, this.name))?.phase ?? "");
    return this.#checked(async () => {
      if (this.#isOff) return;
      if (fault !== "power-cut") await until("the migration ends", async () => !(await isMigrating()), withinMs, 250);
      await this.#awaitRunning(fault === "drain" ? struck : undefined, withinMs);
      // A guest that had just migrated has escaped the power cut.
      if (fault !== "power-cut" || !(await hasBootedSinceMark(this.host.libvirtd, this.name))) return;
      // `virsh destroy` would save the twin's bitmaps.
      await this.#onTwin("kill -9 $(cat /run/libvirt/qemu/$G.pid)");
      await until(
        "the twin is off",
        async () => (await stateOn(this.#site.twin, this.name)) === "shutoff",
        startMs,
        50,
      );
      await this.#onTwin("virsh start $G");
    });
  }

  /** Stops a guest whose sequence is over, so that later faults need not move it. */
  async retire(): Promise<void> {
    await this.#site.berth(this.host, `stop ${this.name} --yes --no-wait`).catch(() => {});
  }

  async #take(step: string): Promise<unknown> {
    const operation = operations[step];
    if (operation !== undefined) return this.#operate(operation.script);
    const command = commands[step];
    if (command !== undefined) return this.#command(command);
    if (step === "migrate") return this.#migrate("--timeout 60s");
    if (step.startsWith("rename")) return this.#rename(step === "rename-in-policy");
    const twinScript = {
      release: "virsh destroy $G; virsh start $G",
      destroy: "virsh destroy $G; virsh start $G",
      save: "virsh managedsave $G; virsh start $G",
      stop: "virsh destroy $G",
    }[step];
    this.#isOff = step === "stop";
    if (this.#site.isControl) return this.#onBoth(twinScript ?? "virsh start $G");
    return Promise.all([this.#onTwin(twinScript ?? "virsh start $G"), this.#changePower(step)]);
  }

  async #command(command: Command): Promise<void> {
    const before = { ...this.sequence, steps: this.sequence.steps.slice(0, this.begun - 1), isOff: this.#isOff };
    const line = command.line(before).replaceAll("$G", this.name).replaceAll("$N", String(this.begun));
    const { code, output } = await this.#site.command(line);
    const isRefused = command.isRefused?.(before) ?? false;
    if (isRefused ? code !== exitCodes.refusedForSafety || !output.includes("encrypted") : code !== 0)
      throw new Error(`berth ${line} must ${isRefused ? "be refused" : "succeed"}, but exits with ${code}: ${output}`);
    if (isRefused) this.reported.add("a command is refused for an encrypted disk");
    else await this.#onTwin(command.twin(before));
    if (!isRefused && line.startsWith("clone")) await this.#compareAndDelete(line.split(" ")[2] ?? "");
    if (!this.#isOff) await this.#awaitRunning();
    const [files, twinFiles] = [this.host.libvirtd, this.#site.twin].map((host) =>
      readdirSync(host.outsidePath(this.#directories.disk)).sort().join(" "),
    );
    if (files !== twinFiles) throw new Error(`the guest has the files "${files}", the twin "${twinFiles}"`);
  }

  async #compareAndDelete(name: string): Promise<void> {
    const { libvirtd } = await this.#runningHostOf(name);
    const [clone, twin] = await Promise.all([observe(libvirtd, name), observe(this.#site.twin, this.name)]);
    for (const aspect of ["data", "size", "variable", "persistent vcpu"])
      if (clone[aspect] !== twin[aspect])
        throw new Error(`${aspect}: the clone has "${clone[aspect]}", the twin "${twin[aspect]}"`);
    const { code, output } = await this.#site.command(`delete ${name} --disks --yes`);
    if (code !== 0) throw new Error(`the clone cannot be deleted: ${output}`);
  }

  async #changePower(step: string): Promise<unknown> {
    const { host, name } = this;
    const berth = (line: string) => this.#site.berth(host, line);
    if (step === "stop") return berth(`stop ${name} --yes --timeout 60s`);
    if (step === "start-elsewhere") await this.#allowOn(`!${host.name}`);
    if (step === "release") await this.#whenAccepted(() => berth(`release ${name} --yes`));
    else if (step.startsWith("start")) await this.#whenAccepted(() => berth(`start ${name} --no-wait`));
    else await this.#run(host.libvirtd, step === "save" ? "virsh managedsave $G" : "virsh destroy $G");
    await this.#awaitRunning(step === "release" || step === "start-elsewhere" ? host : undefined);
    return step === "start-elsewhere" && this.#allowOn("any");
  }

  /** Other hosts need a moment to check a change, and refuse the guest until then. */
  async #whenAccepted(command: () => Promise<unknown>): Promise<void> {
    let refusal = "";
    const refused = (error: Error) => {
      refusal = error.message;
      return false;
    };
    await until(
      "Berth accepts the command",
      () => command().catch(refused),
      settleMs,
      500,
      () => refusal,
    );
  }

  #allowOn(hostClass: string): Promise<void> {
    return this.#editPolicy((text) =>
      text.replace(new RegExp(`("${this.name}"[^;]*?environment_host +=> ")[^"]+`), `$1${hostClass}`),
    );
  }

  async #editPolicy(edit: (text: string) => string): Promise<void> {
    this.#site.editPolicy(edit);
    // The first request may join a load that began before the edit.
    await Promise.all(this.#site.upHosts.map(agentOf).map((agent) => agent.reload().then(() => agent.reload())));
  }

  async #operate(script: string): Promise<void> {
    await this.#onBoth(script);
    if (this.#isOff || (await stateOn(this.#site.twin, this.name)) !== "shutoff") return;
    // A failed revert leaves the guest off, and policy states that it runs.
    await this.#startOrEnd();
  }

  /** Ends the sequence if the administrator has broken the guest, so that plain libvirt cannot start it either. */
  async #startOrEnd(): Promise<void> {
    if ((await outcomeOf(this.#onTwin("virsh start $G"))) !== "succeeds") throw new BrokenTwin();
    await (this.#site.isControl ? this.#run(this.host.libvirtd, "virsh start $G") : this.#awaitRunning());
  }

  async #migrate(flags: string): Promise<void> {
    const { host, name } = this;
    const move = (more: string) => this.#site.berth(host, `move ${name} --yes ${more}`);
    let plan = "";
    const isPlanned = async () => {
      plan = await move("--dry-run").catch((error: Error) => error.message);
      return / live /.test(plan) || (this.sequence.storage === "local" && /would lose its snapshots/.test(plan));
    };
    await until("a live migration is planned", isPlanned, settleMs, 500, () => plan);
    if (/would lose its snapshots/.test(plan)) return void this.reported.add("a local disk with snapshots stays");
    await move(flags);
    if (!flags.includes("--no-wait")) await this.#awaitRunning(host);
  }

  async #rename(isInPolicyOnly: boolean): Promise<void> {
    const [old, name] = [this.name, `${this.name}r`];
    const script = `virsh domrename $G ${name}`;
    const isRenamed =
      isInPolicyOnly && !this.#site.isControl
        ? (await outcomeOf(this.#onTwin(script))) === "succeeds"
        : await this.#onBoth(script);
    // libvirt 9.0 cannot rename a guest that has snapshots.
    if (!isRenamed) return void (await this.#take("start"));
    this.#eventsOfFormerNames.push(...(await this.#site.eventsOf(old)));
    [this.name, this.#isOff] = [name, false];
    if (!this.#site.isControl)
      await this.#editPolicy((text) =>
        text.replace(`"${old}"`, `"${name}"`).replace(`<name>${old}<`, `<name>${name}<`),
      );
    await this.#startOrEnd();
  }

  async #awaitRunning(except?: FleetHost, withinMs = startMs): Promise<void> {
    this.host = await this.#runningHostOf(this.name, except, withinMs);
  }

  #runningHostOf(name: string, except?: FleetHost, withinMs = startMs): Promise<FleetHost> {
    const find = async () => {
      const hosts = this.#site.upHosts;
      const states = await Promise.all(hosts.map(({ libvirtd }) => stateOn(libvirtd, name)));
      const [host, ...others] = hosts.filter((_, index) => /running|paused/.test(states[index] ?? ""));
      return others.length === 0 && states.includes("running") && host !== except && host;
    };
    const why = () => this.#site.berth(this.#site.upHosts[0] ?? this.host, `explain guest/${name}`).catch(String);
    return until(`${name} runs`, find, withinMs, 250, why);
  }

  async #checked(step: () => Promise<unknown>): Promise<void> {
    let found: readonly string[] = [];
    const isSame = async () => {
      found = await this.#differences().catch((error: Error) => [error.message]);
      return found.length === 0;
    };
    try {
      await step();
      if (this.host.isUp) await until("the guest equals its twin", isSame, settleMs, 500, () => found.join("\n"));
      if (!this.#isOff) await this.#mark();
      // The twin has a backing chain that the guest now lacks, so later block jobs cannot be compared.
      if (this.reported.has(flattened)) this.begun = this.sequence.steps.length;
    } catch (error) {
      if (error instanceof BrokenTwin) this.begun = this.sequence.steps.length;
      else this.failure ??= (error as Error).message;
    }
  }

  async #differences(): Promise<string[]> {
    const [guest, twin] = await Promise.all([
      observe(this.host.libvirtd, this.name),
      observe(this.#site.twin, this.name),
    ]);
    // Berth states the image below the overlay of a stopped guest, which libvirt leaves to the overlay's header. The
    // next start shows both chains in the live definitions.
    if (/stop( (?!start)\S+)* berth-snapshot/.test(this.sequence.steps.slice(0, this.begun).join(" ")))
      for (const side of [guest, twin])
        for (const [aspect, value] of Object.entries(side))
          if (aspect.startsWith("persistent disk")) side[aspect] = value.replace(/ backingStore\(.*(?= target\()/, "");
    const aspects = Object.keys({ ...guest, ...twin }).filter((aspect) => guest[aspect] !== twin[aspect]);
    const events =
      aspects.length === 0
        ? []
        : [...this.#eventsOfFormerNames, ...this.#earlierEvents, ...(await this.#site.eventsOf(this.name))];
    return aspects.flatMap((aspect) => {
      const report = this.#reportOf(aspect, guest[aspect], events);
      if (report === undefined) return `${aspect}: the guest has "${guest[aspect]}", the twin "${twin[aspect]}"`;
      this.reported.add(report);
      return [];
    });
  }

  /** An event counts only if it is about the very aspect that differs. */
  #reportOf(aspect: string, value: string | undefined, events: readonly string[]): string | undefined {
    const [view, element, target] = aspect.split(" ");
    if (view !== "live" && view !== "persistent") return undefined;
    const says = (code: string, word = "") => events.some((event) => event.startsWith(code) && event.includes(word));
    if (element === "disk" && !value?.includes("backingStore") && says("DISK_FLATTENED", target)) return flattened;
    const revert = `${element} is reverted to policy`;
    // A guest without a balloon runs with all of its memory.
    const followsMemory = aspect === "live currentMemory" && says("DEFINITION_REVERTED", "memory:");
    const isAsStated = this.sequence.policy === "full" && value === this.#imported[aspect];
    return isAsStated && (this.reported.has(revert) || says("DEFINITION_REVERTED", element) || followsMemory)
      ? revert
      : undefined;
  }

  async #mark(): Promise<void> {
    await Promise.all([markRun(this.host.libvirtd, this.name), markRun(this.#site.twin, this.name)]);
  }

  /** @returns whether the script succeeded @throws Error if it succeeds on one side only */
  async #onBoth(script: string): Promise<boolean> {
    const [guest, twin] = await Promise.all(
      [this.#run(this.host.libvirtd, script), this.#onTwin(script)].map(outcomeOf),
    );
    const isResumed =
      guest?.includes("already running") &&
      (await this.#site.eventsOf(this.name)).some((event) => event.includes("`virsh suspend` keeps it paused"));
    if (isResumed) this.reported.add("a pause just after a start is ended");
    else if ((guest === "succeeds") !== (twin === "succeeds"))
      throw new Error(`for the guest it ${guest}; for the twin it ${twin}`);
    if (twin !== "succeeds") this.refused.push(this.sequence.steps[this.begun - 1] ?? "");
    return twin === "succeeds";
  }

  #onTwin(script: string): Promise<unknown> {
    return this.#run(this.#site.twin, script);
  }

  #run(host: PrivateLibvirtd, script: string): Promise<unknown> {
    const { shared, disk } = this.#directories;
    const variables = `export LIBVIRT_DEFAULT_URI=qemu:///system G=${this.name} D=${disk} S=${shared} N=${this.begun}`;
    return host.run("timeout", "90", "sh", "-ec", `${variables}\n${script}`);
  }
}

const flattened = "a copied disk is flattened";

class BrokenTwin extends Error {}

function outcomeOf(script: Promise<unknown>): Promise<string> {
  return script.then(
    () => "succeeds",
    (error: { stderr?: string }) => `fails with "${error.stderr?.trim()}"`,
  );
}
