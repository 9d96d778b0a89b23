import { generateKeyPairSync, randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { LinkEnds } from "../../src/migration/link/link-ends.ts";

const pair = () => generateKeyPairSync("ed25519");
const [source, destination, other] = [pair(), pair(), pair()];

/** Creates a destination that has admitted the migration `one`, with an echo server in place of QEMU. */
async function admitted() {
  const directory = testDirectory();
  const [near, far, addresses] = [join(directory, "near"), join(directory, "far"), ["127.0.0.1"]];
  const there = new LinkEnds(destination.privateKey);
  const port = await there.admit(
    { id: "one", key: source.publicKey, sockets: { memory: far } },
    { addresses, port: 0 },
  );
  const echo = createServer({ allowHalfOpen: true }, (socket) => socket.on("error", () => {}).pipe(socket));
  await once(echo.listen(far), "listening");
  onTestFinished(() => {
    there.close("one");
    echo.close();
  });
  const dial = ({ own = source, expected = destination, id = "one" } = {}) => {
    const here = new LinkEnds(own.privateKey);
    onTestFinished(() => here.close(id));
    return here.dial({ id, key: expected.publicKey, sockets: { memory: near } }, { addresses, port });
  };
  return { there, near, dial };
}

describe("a migration link", () => {
  it("carries every byte in both directions, even after one side has half-closed", async () => {
    const { near, dial } = await admitted();
    await dial();
    const bytes = randomBytes(4 << 20);
    const back = await connect({ path: near, allowHalfOpen: true }).end(bytes).toArray();
    expect(Buffer.concat(back).equals(bytes)).toBe(true);
  });

  it("accepts only the agreed hosts and migration id", async () => {
    const { dial } = await admitted();
    await expect(dial({ own: other })).rejects.toThrow(/refused the connection|ECONNRESET/);
    await expect(dial({ id: "two" })).rejects.toThrow(/refused the connection|ECONNRESET/);
    await expect(dial({ expected: other })).rejects.toThrow("does not match the member list");
  });

  it("closes its connections and its port when the migration is closed", async () => {
    const { there, near, dial } = await admitted();
    await dial();
    const socket = connect(near);
    socket.write("a");
    await once(socket, "data");
    there.close("one");
    await once(socket, "close");
    await expect(dial()).rejects.toThrow("ECONNREFUSED");
  });
});
