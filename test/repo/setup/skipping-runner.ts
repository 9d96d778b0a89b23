import { type SerializedConfig, TestRunner } from "vitest";

/** For a suite whose prerequisites are missing: collects its tests, so that they are counted, and runs no test or hook. */
export default class SkippingRunner extends TestRunner {
  constructor(config: SerializedConfig) {
    super({ ...config, testNamePattern: /(?!)/ });
  }
}
