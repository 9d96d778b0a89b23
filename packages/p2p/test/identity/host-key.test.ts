import { chmodSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { privateKeyFromRaw } from "@libp2p/crypto/keys";
import { beforeEach, describe, expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { createHostKey, hostKeyFile, loadHostKey } from "../../src/identity/host-key.ts";
import { createNetworkKey, loadNetworkKey } from "../../src/identity/network-key.ts";
import { Libp2pNetwork } from "../../src/libp2p-network.ts";

let directory: string;
beforeEach(() => {
  directory = testDirectory();
});

const path = () => join(directory, hostKeyFile);

describe("the host key", () => {
  it("is created once with mode 0600, and reused afterward", async () => {
    const created = await loadHostKey(directory);
    expect(statSync(path()).mode & 0o777).toBe(0o600);
    expect((await loadHostKey(directory)).peerId).toBe(created.peerId);
  });

  it("is the same for concurrent callers", async () => {
    const keys = await Promise.all([1, 2, 3, 4].map(() => loadHostKey(directory)));
    expect(new Set(keys.map(({ peerId }) => peerId)).size).toBe(1);
  });

  it("is rejected and not replaced when a byte is corrupt", async () => {
    await loadHostKey(directory);
    const text = readFileSync(path(), "utf8");
    const at = text.indexOf(" ") + 10;
    const damaged = text.slice(0, at) + (text[at] === "A" ? "B" : "A") + text.slice(at + 1);
    writeFileSync(path(), damaged);
    await expect(loadHostKey(directory)).rejects.toMatchObject({ code: "STATE_FILE_CORRUPT" });
    expect(readFileSync(path(), "utf8")).toBe(damaged);
  });

  it.each(["", "berth-host-key-1", "something else entirely\n"])(
    "is rejected when the file contains %j",
    async (text) => {
      writeFileSync(path(), text, { mode: 0o600 });
      await expect(loadHostKey(directory)).rejects.toMatchObject({ code: "STATE_FILE_CORRUPT" });
    },
  );

  it("is rejected with a remedy when other users can read it", async () => {
    await loadHostKey(directory);
    chmodSync(path(), 0o640);
    const refused = { code: "STATE_FILE_CORRUPT", remedy: expect.stringContaining("chmod 0600") };
    await expect(loadHostKey(directory)).rejects.toMatchObject(refused);
  });

  it("produces the same signatures as libp2p", async () => {
    const { privateKey } = await createHostKey();
    const message = Buffer.from("libp2p-pubsub:what a host says");
    const signature = await privateKey.sign(message);
    expect(signature).toEqual(await privateKeyFromRaw(privateKey.raw).sign(message));
    expect(await privateKey.publicKey.verify(message, signature)).toBe(true);
  });
});

describe("the private-network key", () => {
  it("is loaded from a generated file, while an invalid or missing file is rejected", () => {
    const file = join(directory, "network.key");
    writeFileSync(file, createNetworkKey());
    expect(loadNetworkKey(file).length).toBe(95);
    writeFileSync(file, "secret\n");
    expect(() => loadNetworkKey(file)).toThrow(expect.objectContaining({ code: "CONFIG_INVALID" }));
    expect(() => loadNetworkKey(`${file}.none`)).toThrow(expect.objectContaining({ code: "CONFIG_INVALID" }));
  });
});

describe("Libp2pNetwork", () => {
  const init = async () => ({
    fleet: "f",
    self: "h1",
    key: await createHostKey(),
    members: [],
    listen: [],
    fenceMs: 4_000,
  });

  it("rejects a fleet id that is not valid in a protocol name", async () => {
    const settings = { ...(await init()), fleet: "a/b" };
    expect(() => new Libp2pNetwork(settings)).toThrow(expect.objectContaining({ code: "CONFIG_INVALID" }));
  });

  it("rejects a member list with an invalid peer id or a duplicate host", async () => {
    const settings = await init();
    const member = { hostId: "h2", peerId: (await createHostKey()).peerId, addresses: [], role: "voter" as const };
    for (const members of [[{ ...member, peerId: "nobody" }], [member, member]]) {
      expect(() => new Libp2pNetwork({ ...settings, members })).toThrow(
        expect.objectContaining({ code: "CONFIG_INVALID" }),
      );
    }
  });

  it("fails to start on an address that it cannot bind", async () => {
    const network = new Libp2pNetwork({ ...(await init()), listen: ["/ip4/192.0.2.1/tcp/1"] });
    await expect(network.start()).rejects.toMatchObject({ code: "OPERATION_FAILED" });
    expect(network.send("h2", { kind: "config-notice" } as never)).toEqual({ kind: "dropped", reason: "not-started" });
  });
});
