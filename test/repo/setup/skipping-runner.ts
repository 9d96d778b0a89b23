import { type SerializedConfig, TestRunner } from "vitest";

/**
 * Runner for a suite whose prerequisites are missing. It collects the tests, so that they are counted as skipped, but
 * runs no test or hook.
 */
export default class SkippingRunner extends TestRunner {
  constructor(config: SerializedConfig) {
    super({ ...config, testNamePattern: /(?!)/ });
  }
}
