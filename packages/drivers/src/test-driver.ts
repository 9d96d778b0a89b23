/**
 * Guests of libvirt's test driver write no data, so they have neither state records nor readiness checks. The
 * benchmarks need both for thousands of guests, and set `BERTH_TEST_RECORDS`.
 */
export function treatsTestGuestsAsReal(): boolean {
  return process.env.BERTH_TEST_RECORDS === "yes";
}
