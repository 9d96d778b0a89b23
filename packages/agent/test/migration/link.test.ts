import { generateKeyPairSync, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { LinkEnds } from "../../src/migration/link/link-ends.ts";

const pair = () => generateKeyPairSync("ed25519");
const [source, destination, other] = [pair(), pair(), pair()];

/** A destination that has admitted the move `one`, with an echo in QEMU's place. */
async function admitted() {
  const directory = mkdtempSync(join(tmpdir(), "berth-link-"));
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
    rmSync(directory, { recursive: true });
  });
  const dial = ({ own = source, expected = destination, id = "one" } = {}) => {
    const here = new LinkEnds(own.privateKey);
    onTestFinished(() => here.close(id));
    return here.dial({ id, key: expected.publicKey, sockets: { memory: near } }, { addresses, port });
  };
  return { there, near, dial };
}

describe("the link of a move", () => {
  it("carries every byte both ways, also after one side has said all", async () => {
    const { near, dial } = await admitted();
    await dial();
    const bytes = randomBytes(4 << 20);
    const back = await connect({ path: near, allowHalfOpen: true }).end(bytes).toArray();
    expect(Buffer.concat(back).equals(bytes)).toBe(true);
  });

  it("is for the two hosts and the move that were agreed", async () => {
    const { dial } = await admitted();
    await expect(dial({ own: other })).rejects.toThrow(/refused the connection|ECONNRESET/);
    await expect(dial({ id: "two" })).rejects.toThrow(/refused the connection|ECONNRESET/);
    await expect(dial({ expected: other })).rejects.toThrow("does not match the member list");
  });

  it("ends its connections and closes its port with the move", async () => {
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
