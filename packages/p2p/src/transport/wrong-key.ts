/**
 * Whether a dial failed because a host with a different key responded, which makes an early retry pointless.
 *
 * With several addresses, all of them must lead to a different host. One alone proves nothing: every libvirt host has
 * its own bridge at 192.168.122.1, so that address of a peer leads back to the dialing host.
 */
export function isWrongKey(error: unknown): boolean {
  // Noise reports this only in its error text, and the dial queue wraps it.
  if (error instanceof AggregateError) return error.errors.length > 0 && error.errors.every(isWrongKey);
  return (
    error instanceof Error &&
    (/does not match expected remote identity key/.test(error.message) || isWrongKey(error.cause))
  );
}
