import { fileURLToPath, pathToFileURL } from "node:url";
import type { EditedPolicies } from "@berth/host-policy/edited-policies";
import type { Connection, InitializeResult, TextDocumentPositionParams } from "vscode-languageserver/node";
import { CompletionItemKind, TextDocumentSyncKind } from "vscode-languageserver/node";
import { version } from "../version.ts";
import { editorDiagnostics } from "./editor-diagnostics.ts";

const debounceMs = 150;

const capabilities: InitializeResult = {
  serverInfo: { name: "berth", version },
  capabilities: {
    textDocumentSync: TextDocumentSyncKind.Full,
    completionProvider: { triggerCharacters: ["(", "{", '"', ">", " "] },
    hoverProvider: true,
    definitionProvider: true,
  },
};

const itemKinds = {
  keyword: CompletionItemKind.Keyword,
  type: CompletionItemKind.Module,
  attribute: CompletionItemKind.Property,
  word: CompletionItemKind.EnumMember,
  function: CompletionItemKind.Function,
  body: CompletionItemKind.Struct,
  bundle: CompletionItemKind.Method,
  variable: CompletionItemKind.Variable,
} as const;

type OpenTexts = Map<string, string>;

export function serve(connection: Connection, policies: EditedPolicies): void {
  const texts: OpenTexts = new Map();
  connection.onInitialize(() => capabilities);
  publishDiagnostics(connection, policies, texts);
  handleRequests(connection, policies, texts);
  connection.listen();
}

function publishDiagnostics(connection: Connection, policies: EditedPolicies, texts: OpenTexts): void {
  const waiting = new Map<string, NodeJS.Timeout>();
  const published = new Map<string, ReadonlySet<string>>();

  const check = async (uri: string): Promise<void> => {
    const { diagnostics } = await policies.check(fileOf(uri));
    if (!texts.has(uri)) return;
    const byFile = editorDiagnostics(diagnostics, uriOf);
    const files = new Set([uri, ...byFile.keys()]);
    for (const file of new Set([...files, ...(published.get(uri) ?? [])]))
      await connection.sendDiagnostics({ uri: file, diagnostics: byFile.get(file) ?? [] });
    published.set(uri, files);
  };
  const checkSoon = (uri: string, afterMs: number): void => {
    clearTimeout(waiting.get(uri));
    const runCheck = () => void check(uri).catch((error: unknown) => connection.console.error(String(error)));
    waiting.set(uri, setTimeout(runCheck, afterMs));
  };
  const edit = (uri: string, text: string, afterMs: number): void => {
    texts.set(uri, text);
    policies.edit(fileOf(uri), text);
    checkSoon(uri, afterMs);
  };
  connection.onDidOpenTextDocument(({ textDocument: { uri, text } }) => edit(uri, text, 0));
  connection.onDidChangeTextDocument(({ textDocument: { uri }, contentChanges }) => {
    const text = contentChanges.at(-1)?.text;
    if (text !== undefined) edit(uri, text, debounceMs);
  });
  connection.onDidSaveTextDocument(() => {
    for (const uri of texts.keys()) checkSoon(uri, 0);
  });
  connection.onDidCloseTextDocument(({ textDocument: { uri } }) => {
    clearTimeout(waiting.get(uri));
    texts.delete(uri);
    policies.close(fileOf(uri));
    for (const file of published.get(uri) ?? []) void connection.sendDiagnostics({ uri: file, diagnostics: [] });
    published.delete(uri);
  });
}

function handleRequests(connection: Connection, policies: EditedPolicies, texts: OpenTexts): void {
  const locate = ({ textDocument: { uri }, position }: TextDocumentPositionParams): [string, number] => {
    return [fileOf(uri), offsetAt(texts.get(uri) ?? "", position)];
  };

  connection.onCompletion(async (params) => {
    const suggestions = await policies.suggestionsAt(...locate(params));
    return suggestions.map(({ label, kind, detail, doc, text }) => ({
      label,
      kind: itemKinds[kind],
      ...(detail !== undefined && { detail }),
      ...(doc !== undefined && { documentation: doc }),
      ...(text !== undefined && { insertText: text }),
    }));
  });
  connection.onHover(async (params) => {
    const meaning = await policies.meaningAt(...locate(params));
    if (meaning === undefined) return null;
    const text = texts.get(params.textDocument.uri) ?? "";
    const { wordStart, word } = meaning.place;
    return {
      contents: { kind: "markdown", value: `\`\`\`cfengine3\n${meaning.code}\n\`\`\`\n${meaning.doc}` },
      range: { start: positionAt(text, wordStart), end: positionAt(text, wordStart + word.length) },
    };
  });
  connection.onDefinition(async (params) => {
    const found = await policies.definitionsAt(...locate(params));
    return found.map(({ name, position: { file, line, column } }) => {
      const start = { line: line - 1, character: column - 1 };
      return { uri: uriOf(file), range: { start, end: { ...start, character: start.character + name.length } } };
    });
  });
}

/** Converts a URI to a path. An unsaved document has no path and is identified by its URI. */
function fileOf(uri: string): string {
  return uri.startsWith("file:") ? fileURLToPath(uri) : uri;
}

function uriOf(file: string): string {
  return file.startsWith("/") ? pathToFileURL(file).href : file;
}

/** A zero-based position, as in the Language Server Protocol. */
interface EditorPosition {
  readonly line: number;
  readonly character: number;
}

/** Returns the offset of a position, clamped to the end of the line or text. */
function offsetAt(text: string, { line, character }: EditorPosition): number {
  let start = 0;
  for (let passed = 0; passed < line; passed++) {
    const end = text.indexOf("\n", start);
    if (end === -1) return text.length;
    start = end + 1;
  }
  const end = text.indexOf("\n", start);
  return Math.min(start + character, end === -1 ? text.length : end);
}

function positionAt(text: string, offset: number): EditorPosition {
  const before = text.slice(0, offset);
  const newline = before.lastIndexOf("\n");
  return { line: before.split("\n").length - 1, character: offset - newline - 1 };
}
