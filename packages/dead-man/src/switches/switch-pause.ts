/** Keeps a guest paused while it has a switch of disks that neither a record nor a barrier shows. */
import { hasUnmarkedSwitch, type LiveDisks, type LogEvent, recordingMs, type SwitchWatch } from "@berth/claims";
import type { NamedGuest } from "@berth/drivers/fence-driver";

export interface SwitchPausePorts {
  /** Whether an agent runs, and may therefore be recording the switch. */
  hasAgent(): boolean;
  suspend(guest: NamedGuest): Promise<unknown>;
  log(note: LogEvent): void;
}

export class SwitchPause {
  /** The agent resumes the guest once this is false again. */
  isInForce = false;
  readonly #ports: SwitchPausePorts;
  #running: NamedGuest | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isSuspending = false;

  constructor(ports: SwitchPausePorts) {
    this.#ports = ports;
  }

  update(watch: SwitchWatch, live: LiveDisks, isRunning: boolean): void {
    this.#running = isRunning ? { guest: watch.guest, uuid: watch.uuid } : undefined;
    if (!hasUnmarkedSwitch(watch, live)) {
      this.stop();
      return;
    }
    // The timer also repeats a suspend that has failed.
    this.#timer ??= setInterval(() => this.#enforce(), recordingMs);
    if (this.isInForce || !this.#ports.hasAgent()) this.#enforce();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.isInForce = false;
  }

  #enforce(): void {
    const running = this.#running;
    if (running === undefined || this.#isSuspending) return;
    const { guest } = running;
    const text = `${guest}: paused until the fleet has recorded its change of disks, which a failover would lose`;
    if (!this.isInForce) this.#ports.log({ level: "alarm", code: "SWITCH_UNRECORDED", guest, text });
    this.isInForce = true;
    this.#isSuspending = true;
    void this.#ports.suspend(running).finally(() => {
      this.#isSuspending = false;
    });
  }
}
