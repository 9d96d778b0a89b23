/** Stores the fleet's signed settings, and passes them on. They are no part of the policy, so no rollback changes them. */
import type { HostId } from "@berth/claims";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import { withFleetLayer } from "@berth/runtime/config/agent-config-sources";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import {
  type FleetSetting,
  type FleetValues,
  fleetSettingSchema,
  fleetSettingsPath,
  fleetValues,
  readFleetSettings,
} from "@berth/runtime/config/fleet-settings";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import type { HostContext, Membership } from "../core/host-context.ts";
import { type NoticeHandlers, retainMembers, type Service } from "../core/service.ts";
import { isAuthentic, withSignature } from "./signed-setting.ts";

interface Dependencies extends Pick<HostContext, "agent" | "config" | "home" | "network" | "events" | "eventLog"> {
  readonly membership: Membership;
}

export class SettingsService implements Service {
  readonly handlers: NoticeHandlers = {
    "fleet-settings": (from, notice) => {
      const settings = notice.settings.flatMap((each) => fleetSettingSchema.safeParse(each).data ?? []);
      this.#reported.set(from, settings);
      this.#mergeOrWarn(settings);
    },
  };
  /** The agent's configuration, in which the fleet's settings change while it runs. */
  readonly agent: AgentConfig;
  /** The same for the configuration that the agent shares with local commands. */
  readonly config: BerthConfig;
  readonly #deps: Dependencies;
  readonly #reported = new Map<HostId, readonly FleetSetting[]>();
  #settings: ReadonlyMap<string, FleetSetting>;
  #values: FleetValues;
  #current: AgentConfig;

  constructor(dependencies: Dependencies) {
    const stored = readFleetSettings(dependencies.home.stateDir);
    this.#deps = dependencies;
    this.#settings = new Map(stored.map((setting) => [setting.key, setting]));
    this.#values = fleetValues(stored);
    this.#current = withFleetLayer(dependencies.agent, this.#values.agent);
    const changing = (name: keyof AgentConfig) => ({ enumerable: true, get: () => this.#current[name] });
    this.agent = Object.defineProperties(
      { ...dependencies.agent },
      {
        notify: changing("notify"),
        guestDefaults: changing("guestDefaults"),
        operatorGroup: changing("operatorGroup"),
      },
    );
    this.config = Object.defineProperty({ ...dependencies.config }, "shutdownTimeoutMs", {
      enumerable: true,
      get: () => dependencies.config.shutdownTimeoutMs ?? this.#values.config.shutdownTimeoutMs,
    });
  }

  get values(): FleetValues {
    return this.#values;
  }

  /** Can be repeated. Returns the members that have not confirmed the setting yet. @throws AgentError */
  put(setting: FleetSetting): readonly HostId[] {
    this.requireAuthentic(setting);
    this.#merge([setting]);
    const isThat = (other?: FleetSetting) => other?.signature === setting.signature;
    if (!isThat(this.#settings.get(setting.key)))
      throw new AgentError("REFUSED", `${setting.key} was changed meanwhile`, {
        remedy: "Check its value, and repeat the command.",
      });
    return this.#peers().filter((host) => this.#reported.get(host)?.some(isThat) !== true);
  }

  /** False if this host already has the setting, or a later one for its key. */
  isNew({ secret: _, ...setting }: FleetSetting): boolean {
    return supersedes(setting, this.#settings.get(setting.key));
  }

  requireAuthentic(setting: FleetSetting): void {
    if (!isAuthentic(setting, this.#deps.membership.members))
      throw new AgentError("NOT_AUTHORISED", `the setting ${setting.key} is not signed with the fleet key`);
  }

  start(): void {
    this.#reportProblems();
    this.#signAgain();
  }

  onPeerUp(host: HostId): void {
    const { membership, network } = this.#deps;
    const member = membership.members.members.find(({ hostId }) => hostId === host);
    if (member === undefined || member.role === "observer" || this.#settings.size === 0) return;
    // Every member sends notifications, but a witness opens no disk.
    const settings = [...this.#settings.values()].map(({ secret, ...open }) =>
      secret !== undefined && (member.hypervisor || !open.key.startsWith("pools.")) ? { ...open, secret } : open,
    );
    network.sendNotice(host, { kind: "fleet-settings", version: 1, settings });
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    retainMembers(this.#reported, members);
    this.#signAgain();
    // A setting may have arrived before the member list that names its key.
    this.#mergeOrWarn([...this.#reported.values()].flat());
  }

  /** After a rotation of the fleet key, a new host could not verify the settings. */
  #signAgain(): void {
    const { home, membership } = this.#deps;
    const outdated = [...this.#settings.values()].filter((setting) => !isAuthentic(setting, membership.members));
    try {
      this.#mergeOrWarn(
        outdated.map((each) => withSignature({ ...each, serial: each.serial + 1 }, home.stateDir, membership.members)),
      );
    } catch (error) {
      // This host lacks the key, so the one that has rotated it signs.
      if (!(error instanceof AgentError)) throw error;
    }
  }

  #mergeOrWarn(received: readonly FleetSetting[]): void {
    try {
      this.#merge(received);
    } catch (error) {
      this.#warn(`the fleet's settings cannot be stored: ${reasonOf(error)}`);
    }
  }

  #merge(received: readonly FleetSetting[]): void {
    const { home, membership, agent, events } = this.#deps;
    const settings = new Map(this.#settings);
    for (const setting of received) {
      const known = settings.get(setting.key);
      if (!supersedes(setting, known) || !isAuthentic(setting, membership.members)) continue;
      const secret = setting.secret ?? (known?.secretDigest === setting.secretDigest ? known?.secret : undefined);
      settings.set(setting.key, { ...setting, secret });
    }
    if ([...settings].every(([key, setting]) => this.#settings.get(key) === setting)) return;
    writeFileAtomically(
      fleetSettingsPath(home.stateDir),
      `${JSON.stringify({ version: 1, settings: [...settings.values()] })}\n`,
    );
    this.#settings = settings;
    this.#values = fleetValues([...settings.values()]);
    this.#current = withFleetLayer(agent, this.#values.agent);
    this.#reportProblems();
    events.emit("settings-changed");
    for (const host of this.#peers()) this.onPeerUp(host);
  }

  #peers(): HostId[] {
    const { home, membership } = this.#deps;
    return membership.members.members.flatMap(({ hostId, role }) =>
      role === "observer" || hostId === home.self ? [] : hostId,
    );
  }

  #reportProblems(): void {
    for (const problem of this.#values.problems) this.#warn(`this host ignores the fleet setting ${problem}`);
  }

  #warn(text: string): void {
    this.#deps.eventLog.write({ level: "warning", code: "SETTING_IGNORED", text });
  }
}

function supersedes(setting: FleetSetting, known: FleetSetting | undefined): boolean {
  if (known === undefined || setting.serial !== known.serial) return setting.serial > (known?.serial ?? -1);
  if (setting.signature !== known.signature) return setting.signature > known.signature;
  return setting.secret !== undefined && known.secret === undefined;
}
