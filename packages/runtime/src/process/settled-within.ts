export async function settledWithin(ms: number, ...all: readonly (Promise<unknown> | undefined)[]): Promise<void> {
  if (all.length === 0) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, ms);
  await Promise.race([Promise.allSettled(all), promise]);
  clearTimeout(timer);
}
