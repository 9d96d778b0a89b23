/**
 * Whether a dial failed because another host answered: the one at the address has another key, and asking again soon is in vain.
 *
 * With several addresses all of them must lead to another host. One alone says nothing: every host of libvirt's has a bridge
 * 192.168.122.1 of its own, so that this address of another host leads to the one that dials.
 */
export function isWrongKey(error: unknown): boolean {
  // Noise reports this only in its error text, and the dial queue wraps it.
  if (error instanceof AggregateError) return error.errors.length > 0 && error.errors.every(isWrongKey);
  return (
    error instanceof Error &&
    (/does not match expected remote identity key/.test(error.message) || isWrongKey(error.cause))
  );
}
