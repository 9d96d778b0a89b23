/** The parts of libraries without types that the page uses. */

interface CockpitProcess<Data> extends Promise<Data> {
  stream(listener: (data: Data) => void): this;
  input(data?: Data, staysOpen?: boolean): this;
  close(problem?: string): void;
}

interface CockpitChannel {
  send(data: Uint8Array): void;
  close(): void;
  addEventListener(type: "message", listener: (event: Event, data: Uint8Array) => void): void;
  addEventListener(type: "close" | "control", listener: (event: Event, options: { command?: string }) => void): void;
}

interface Rights {
  readonly superuser?: "require";
}

declare const cockpit: {
  readonly manifests: { readonly berth: { readonly config: { readonly socket: string } } };
  spawn<Data = string>(
    args: readonly string[],
    options: { err: "out" | "message"; binary?: true; environ?: string[] } & Rights,
  ): CockpitProcess<Data>;
  channel(options: { payload: "stream"; unix: string; binary: true } & Rights): CockpitChannel;
  user(): Promise<{ name: string }>;
  http(options: { unix: string } & Rights): { get(path: string): Promise<string> & { close(problem: string): void } };
};

declare module "@berth/agent/api/page/script" {
  export function followTheme(chosen: () => string): void;
  export function keepFresh(page: {
    load(query: string): Promise<Document>;
    query(): string;
    setQuery(query: string): void;
  }): void;
}

declare module "@novnc/novnc" {
  class RFB extends EventTarget {
    constructor(target: Element, channel: object);
    scaleViewport: boolean;
    disconnect(): void;
    focus(): void;
    sendCtrlAltDel(): void;
  }
  export = RFB;
}
