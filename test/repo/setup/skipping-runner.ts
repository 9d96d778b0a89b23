import { type SerializedConfig, TestRunner } from "vitest";

/** For a suite whose prerequisites are missing: collects its tests to count them as skipped, but runs no hook. */
export default class SkippingRunner extends TestRunner {
  constructor(config: SerializedConfig) {
    super({ ...config, testNamePattern: /(?!)/ });
  }
}
