import { request } from "node:http";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { fakeAgent, recordingLog } from "../../../../test/support/fake-agent.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { agentClient } from "../../src/api/client.ts";
import { type RunningApi, startApi } from "../../src/api/start-api.ts";

/** Create one per test; it cleans up when the test ends. */
export class ApiFixture {
  readonly directory = testDirectory();
  socketPath = join(this.directory, "agent.sock");

  async serve(
    change: {
      agent?: ReturnType<typeof fakeAgent>;
      httpListen?: string;
      httpNames?: string[];
      socketGroup?: string;
      observerGroup?: string;
      operatorGroup?: string;
    } = {},
  ) {
    const { socketPath } = this;
    const { agent = fakeAgent(), httpListen = "", httpNames = [], socketGroup = "", observerGroup = "" } = change;
    const { log, lines } = recordingLog();
    const api: RunningApi = await startApi({
      agent,
      config: {
        socketPath,
        socketGroup,
        observerGroup,
        operatorGroup: change.operatorGroup ?? "",
        httpListen,
        httpNames,
      },
      log,
    });
    onTestFinished(() => api.close());
    return { agent, api, lines, client: agentClient({ socketPath }) };
  }

  /** Starts a server other than the agent on the socket path. */
  async foreign(onConnection: (socket: Socket) => void): Promise<void> {
    const sockets = new Set<Socket>();
    const server = createServer((socket) => {
      sockets.add(socket.on("error", () => {}));
      onConnection(socket);
    });
    await new Promise<void>((resolve) => server.listen(this.socketPath, resolve));
    onTestFinished(async () => {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    });
  }

  raw(method: string, path: string, body?: string): Promise<{ status: number; text: string }> {
    return new Promise((resolve, reject) => {
      const clientRequest = request({ socketPath: this.socketPath, method, path, agent: false }, (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (chunk: string) => {
          text += chunk;
        });
        response.on("end", () => resolve({ status: response.statusCode ?? 0, text }));
      });
      clientRequest.on("error", reject);
      clientRequest.end(body);
    });
  }

  /** Sends raw bytes, and returns everything received until the server closes the connection. */
  rawBytes(bytes: string): Promise<string> {
    return new Promise((resolve) => {
      const socket: Socket = connect(this.socketPath, () => socket.write(bytes));
      let text = "";
      socket.on("data", (chunk) => {
        text += chunk.toString();
      });
      socket.on("error", () => {});
      socket.on("close", () => resolve(text));
    });
  }
}
