/** Keeps a guest paused while it has a switch of disks that neither a record nor a barrier shows. */
import { type LogEvent, recordingMs } from "@berth/claims";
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
  #guest: NamedGuest = { guest: "", uuid: "" };
  #isRunning = false;
  #timer: NodeJS.Timeout | undefined;
  #isSuspending = false;
  #hasLogged = false;

  constructor(ports: SwitchPausePorts) {
    this.#ports = ports;
  }

  update({ guest, uuid }: NamedGuest, isUnmarked: boolean, isRunning: boolean): void {
    [this.#guest, this.#isRunning] = [{ guest, uuid }, isRunning];
    if (!isUnmarked) {
      this.stop();
      return;
    }
    // The timer also repeats a suspend that has failed.
    this.#timer ??= setInterval(() => this.#enforce(), recordingMs);
    // A guest that is not running may have been paused by an earlier dead-man.
    if (this.isInForce || !isRunning || !this.#ports.hasAgent()) this.#enforce();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.isInForce = false;
    this.#hasLogged = false;
  }

  #enforce(): void {
    const { guest } = this.#guest;
    this.isInForce = true;
    if (!this.#isRunning || this.#isSuspending) return;
    const text = `${guest}: paused until the fleet has recorded its change of disks, which a failover would lose`;
    if (!this.#hasLogged) this.#ports.log({ level: "alarm", code: "SWITCH_UNRECORDED", guest, text });
    this.#hasLogged = true;
    this.#isSuspending = true;
    void this.#ports.suspend(this.#guest).finally(() => {
      this.#isSuspending = false;
    });
  }
}
