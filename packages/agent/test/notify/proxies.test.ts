import { generateKeyPairSync } from "node:crypto";
import dns from "node:dns";
import { once } from "node:events";
import { createServer as createHttpServer, type RequestListener } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { hostCertificate } from "../../src/migration/link/host-certificate.ts";
import { Channel } from "../../src/notify/channel.ts";
import { deliver } from "../../src/notify/http-delivery.ts";
import { type Receiver, receiversOf } from "../../src/notify/receivers.ts";
import { alarm } from "./support.ts";

beforeEach(() => {
  for (const name of ["http_proxy", "https_proxy", "all_proxy", "no_proxy"]) vi.stubEnv(name, "");
});
afterEach(() => void vi.unstubAllEnvs());

async function listen(server: Server): Promise<number> {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket.on("error", () => {}))).listen(0, "127.0.0.1");
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

const responding =
  (status: number, headers = {}, body = ""): RequestListener =>
  (_, response) =>
    response.writeHead(status, headers).end(body);
/** The address 0.0.0.0 reaches the test's server, but does not count as the loopback. */
const receiver = async (status: number) => `http://0.0.0.0:${await listen(createHttpServer(responding(status)))}/T0KEN`;
const outcomeOf = (url: string) => deliver(new URL(url), 5_000).then(({ bypass }) => bypass ?? "as configured", String);

/** Connects every request to the same port of the loopback, and records the address that was asked for. */
async function socksProxy({ password = "", status = 0 } = {}) {
  const requested: string[] = [];
  const serve = async (socket: Socket) => {
    const reply = async (...bytes: number[]): Promise<Buffer> => {
      socket.write(Buffer.of(...bytes));
      return (await once(socket, "data"))[0];
    };
    await once(socket, "data");
    let request = await reply(5, password === "" ? 0 : 2);
    if (password !== "")
      request = await reply(1, Number(request.toString("utf8", 3 + request.readUInt8(1)) !== password));
    const address = request.subarray(4, -2);
    requested.push(request[3] === 3 ? address.toString("utf8", 1) : address.toString("hex"));
    socket.write(Buffer.of(5, status, 0, 1, 0, 0, 0, 0, 0, 0));
    if (status === 0) socket.pipe(connect(request.readUInt16BE(request.length - 2), "127.0.0.1")).pipe(socket);
  };
  const port = await listen(createServer((socket) => void serve(socket).catch(() => {})));
  return { requested, server: `127.0.0.1:${port}` };
}

test("all_proxy applies where the protocol has no proxy of its own", async () => {
  const reached: string[] = [];
  const proxy = async (name: string) =>
    `127.0.0.1:${await listen(createHttpServer((_, response) => response.end(String(reached.push(name)))))}`;
  const url = await receiver(500);
  vi.stubEnv("all_proxy", await proxy("all"));
  await deliver(new URL(url), 5_000);
  vi.stubEnv("http_proxy", await proxy("http"));
  await deliver(new URL(url), 5_000);
  expect(reached).toEqual(["all", "http"]);
});

test.each([
  ["socks5h", "chat.localhost", "chat.localhost"],
  ["socks5", "0.0.0.0", "00000000"],
  ["socks5", "[::ffff:127.0.0.1]", "00000000000000000000ffff7f000001"],
])("a %s proxy with a password is asked for %s as %s", async (scheme, host, address) => {
  const { requested, server } = await socksProxy({ password: "p/ss #w@rd%" });
  vi.stubEnv("all_proxy", `${scheme}://ann:p/ss #w@rd%@${server}`);
  expect(await outcomeOf((await receiver(200)).replace("0.0.0.0", host))).toBe("as configured");
  expect(requested).toEqual([address]);
});

test("a server's name that is too long for SOCKS fails only its request", async () => {
  vi.stubEnv("all_proxy", `socks5h://${(await socksProxy()).server}`);
  const lookup = vi
    .spyOn(dns, "lookup")
    .mockImplementation((...all) => (all.at(-1) as (error: Error) => void)(new Error("no such name")));
  onTestFinished(() => lookup.mockRestore());
  expect(await outcomeOf(`http://${"name.".repeat(60)}invalid/`)).toContain("more than 255 bytes");
});

test("a SOCKS proxy may have an IPv6 address", async () => {
  const { server } = await socksProxy();
  vi.stubEnv("all_proxy", `socks5://${server.replace("127.0.0.1", "[::ffff:127.0.0.1]")}`);
  expect(await outcomeOf(await receiver(200))).toBe("as configured");
});

test("the server's certificate is verified through a SOCKS proxy", async () => {
  const certificate = hostCertificate(generateKeyPairSync("ed25519").privateKey);
  const trusted = getCACertificates("default");
  setDefaultCACertificates([certificate.cert]);
  onTestFinished(() => setDefaultCACertificates(trusted));
  const port = await listen(createHttpsServer(certificate, responding(200)));
  vi.stubEnv("https_proxy", `socks5h://${(await socksProxy()).server}`);
  // Only the proxy knows the certificate's name, so a direct attempt must not ask this host's name servers.
  const lookup = vi.spyOn(dns, "lookup").mockImplementation(() => {});
  onTestFinished(() => lookup.mockRestore());
  expect(await outcomeOf(`https://berth:${port}/`)).toBe("as configured");
  expect(await outcomeOf(`https://0.0.0.0:${port}/`)).toMatch(
    /through the proxy in https_proxy: .*IP: 0.0.0.0 is not in/,
  );
});

const httpProxy = async (listener: RequestListener) =>
  `http://ann:hunter2@127.0.0.1:${await listen(createHttpServer(listener))}`;

test.each<[string, () => Promise<string> | string]>([
  [" refused the request with status 407; check the user", () => httpProxy(responding(407, {}, "wrong: hunter2"))],
  [
    " refused the request with status 403",
    () => httpProxy(responding(403, { "x-squid-error": "ERR_ACCESS_DENIED 0" })),
  ],
  [" refused the request with status 502", () => httpProxy(responding(502, { "proxy-status": "a; error=dns_error" }))],
  [", or the server behind it, responded with status 403", () => httpProxy(responding(403))],
  [
    " failed: Socks5 Authentication failed",
    async () => `socks5://ann:hunter2@${(await socksProxy({ password: "other" })).server}`,
  ],
  [" failed: Socks5 Authentication failed", async () => `socks5://${(await socksProxy({ password: "other" })).server}`],
  [
    " failed: Socks5 proxy rejected connection - NotAllowed",
    async () => `socks5://${(await socksProxy({ status: 2 })).server}`,
  ],
  [" failed: Socket closed", async () => `socks5://127.0.0.1:${await listen(createServer((each) => each.end()))}`],
  [
    " cannot be given a name or password",
    async () => `socks5://ann:${"hunter2".repeat(40)}@${(await socksProxy({ password: "other" })).server}`,
  ],
  [" cannot be used, because its protocol", () => "socks4://ann:hunter2@127.0.0.1"],
  [" cannot be used, because its URL", () => "http://ann:hunter2@127.0.0.1:port"],
  [" cannot be used, because its URL", () => "http://ann:hunter2"],
])("a failure and a bypass both report that the proxy%s", async (reason, proxy) => {
  vi.stubEnv("http_proxy", await proxy());
  const [bypass, failure] = [await outcomeOf(await receiver(200)), await outcomeOf(await receiver(404))];
  expect(bypass).toContain(`the proxy in http_proxy${reason}`);
  expect(failure).toContain(`${bypass}; directly: the server responded with status 404`);
  expect(failure).not.toContain("hunter2");
});

test.each(["http", "socks5"])("a %s proxy that does not listen is named as the cause", async (scheme) => {
  const [url, server] = [await receiver(200), createServer()];
  vi.stubEnv("http_proxy", `${scheme}://127.0.0.1:${await listen(server)}`);
  await once(server.close(), "close");
  expect(await outcomeOf(url)).toMatch(/^the proxy in http_proxy (cannot be reached|failed): .*ECONNREFUSED/);
});

test("a refused tunnel is the proxy's refusal, and its password arrives but is not shown", async () => {
  const credentials: string[] = [];
  const proxy = createHttpServer().on("connect", ({ headers }, socket) => {
    credentials.push(atob(String(headers["proxy-authorization"]).replace("Basic ", "")));
    socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
  });
  vi.stubEnv("https_proxy", `ann%40shop:1/hunter2@127.0.0.1:${await listen(proxy)}`);
  const failure = await outcomeOf((await receiver(200)).replace("http:", "https:"));
  expect(failure).toContain("the proxy in https_proxy refused the request with status 403; directly:");
  expect(failure).not.toContain("hunter2");
  expect(credentials).toEqual(["ann@shop:1/hunter2"]);
});

test("a lasting bypass is logged once, and again for each test", async () => {
  vi.stubEnv("all_proxy", "socks4://127.0.0.1");
  const write = vi.fn();
  const channel = new Channel(receiversOf({ heartbeat: await receiver(200) })[0] as Receiver, { write });
  await channel.deliver(alarm("first"));
  await channel.deliver(alarm("second"));
  const text = expect.stringContaining("was sent directly, because the proxy in all_proxy cannot be used");
  expect(write.mock.calls).toEqual([[{ level: "warning", code: "PROXY_BYPASSED", text }]]);
  await channel.test(alarm("third"));
  expect(write).toHaveBeenCalledTimes(2);
});
