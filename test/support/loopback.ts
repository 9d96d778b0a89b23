import { randomInt } from "node:crypto";

/**
 * Returns a random address in 127.0.0.0/8 (16 million addresses), on which every port can be assumed free. On
 * 127.0.0.1, any process's next connection may take a port that was just found free.
 */
export function ownLoopback(): string {
  return `127.${randomInt(16, 250)}.${randomInt(0, 256)}.${randomInt(1, 255)}`;
}
