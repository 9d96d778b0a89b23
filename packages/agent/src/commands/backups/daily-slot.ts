/**
 * Returns the last moment at which the local clock has reached `at`, as in 02:00. Each day's moment is computed by
 * itself, because the day on which summer time begins lacks some times.
 */
export function lastSlotMs(at: string, nowMs: number): number {
  const [[hours = 0, minutes = 0], now] = [at.split(":").map(Number), new Date(nowMs)];
  const slotOn = (day: number) => new Date(now.getFullYear(), now.getMonth(), day, hours, minutes).getTime();
  return slotOn(now.getDate()) <= nowMs ? slotOn(now.getDate()) : slotOn(now.getDate() - 1);
}
