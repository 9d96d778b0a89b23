import { memoized } from "../time/map-entry.ts";
import { Prng } from "../time/prng.ts";

export const uuidOf = memoized((name: string): string => {
  const random = Prng.stream(1, name);
  const part = (): string => random.bits().toString(16).padStart(8, "0");
  const text = part() + part() + part() + part();
  return `${text.slice(0, 8)}-${text.slice(8, 12)}-${text.slice(12, 16)}-${text.slice(16, 20)}-${text.slice(20)}`;
});
