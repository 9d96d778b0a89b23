import RFB from "@novnc/novnc";
import { Terminal } from "@xterm/xterm";
import { berth, messageOf, rights } from "./agent.ts";
import { button, dialog, element } from "./elements.ts";

const reconnectMs = 1_000;

/** A console is not modal, so that the guest can be migrated or rebooted while it is open. */
function openWindow(title: string, kind: string) {
  document.querySelector<HTMLDialogElement>(`dialog:has(.${kind})`)?.close();
  const [screen, status] = [
    element("div", { className: kind }),
    element("p", { role: "status", className: "actions" }),
  ];
  const shown = dialog(title, [screen], [status]);
  shown.classList.add("console");
  document.querySelector(".stack")?.prepend(shown);
  shown.show();
  requestAnimationFrame(() => shown.scrollIntoView({ block: "nearest" }));
  return { shown, screen, status };
}

/** `berth console` follows the guest from host to host by itself. */
export function openSerial(guest: string, ...options: readonly string[]): void {
  const { shown, screen, status } = openWindow(`Serial console of ${guest}`, "serial");
  // The command's own notes end with a bare line feed.
  const terminal = new Terminal({ convertEol: true, cursorBlink: true, fontSize: 13, fontFamily: "monospace" });
  terminal.open(screen);
  terminal.focus();
  const process = berth<Uint8Array>(
    { words: ["console", ...options], operands: [guest] },
    { err: "out", binary: true },
  );
  process.stream((data) => terminal.write(data));
  terminal.onData((text) => process.input(new TextEncoder().encode(text), true));
  const ended = () =>
    status.replaceChildren(
      "The console is not connected.",
      button("Reconnect", () => openSerial(guest)),
      button("Take it over", () => openSerial(guest, "--force")),
    );
  process.then(ended, ended);
  shown.addEventListener("close", () => {
    process.close("terminated");
    terminal.dispose();
  });
}

/** A VNC connection ends with the guest's process, so the viewer connects again after a migration or a restart. */
export function openDisplay(guest: string): void {
  const { shown, screen, status } = openWindow(`Display of ${guest}`, "display");
  const process = berth({ words: ["console", "--vnc"], operands: [guest] }, { err: "message" });
  let viewer: RFB | undefined;
  let isServed = true;
  const connect = (path: string) => {
    if (!isServed) return;
    status.textContent = "Connecting…";
    viewer = new RFB(screen, socketAt(path));
    viewer.scaleViewport = true;
    viewer.addEventListener("connect", () =>
      status.replaceChildren(
        "Connected.",
        button("Send Ctrl+Alt+Del", () => viewer?.sendCtrlAltDel()),
        button("Full screen", () => screen.requestFullscreen().then(() => viewer?.focus())),
      ),
    );
    viewer.addEventListener("disconnect", () => {
      viewer = undefined;
      if (isServed) status.textContent = "The display has closed. Waiting for the guest…";
      setTimeout(connect, reconnectMs, path);
    });
  };
  process
    .stream((line) => connect(line.trim()))
    .then(undefined, (error: unknown) => {
      isServed = false;
      status.replaceChildren(
        messageOf(error),
        button("Reconnect", () => openDisplay(guest)),
      );
    });
  shown.addEventListener("close", () => {
    isServed = false;
    viewer?.disconnect();
    process.close("terminated");
  });
}

/** Gives a Cockpit channel to a Unix socket the shape of a WebSocket, which noVNC expects. */
function socketAt(path: string): object {
  const channel = cockpit.channel({ payload: "stream", unix: path, binary: true, ...rights() });
  const ignore = (_event: object) => {};
  const socket = {
    binaryType: "arraybuffer",
    protocol: "",
    readyState: WebSocket.OPEN as number,
    onopen: ignore,
    onerror: ignore,
    onmessage: ignore,
    onclose: ignore,
    send: (data: Uint8Array) => channel.send(data.slice()),
    close: () => channel.close(),
  };
  channel.addEventListener("message", (_event, data) => socket.onmessage({ data }));
  channel.addEventListener("control", (_event, { command }) => command === "done" && channel.close());
  channel.addEventListener("close", () => {
    socket.readyState = WebSocket.CLOSED;
    socket.onclose({});
  });
  return socket;
}
