import type { ServerResponse } from "node:http";
import type { DashboardDocument } from "./document.ts";
import type { DashboardWatcher } from "./watcher.ts";

/** dashboard/connection.ts relies on this interval to detect a lost connection. */
const HEARTBEAT_MS = 15_000;

/** Sends a cluster's full document, then only the changed fields, until the browser disconnects. */
export function streamDocument(
  response: ServerResponse,
  watcher: DashboardWatcher,
  all: readonly DashboardWatcher[],
): void {
  response.writeHead(200, { "Content-Type": "text/event-stream" });
  const sent = new Map<string, { readonly value: unknown; readonly text: string }>();
  const send = (document: DashboardDocument) => {
    // Do not queue updates for a suspended browser. It gets the latest document when it resumes.
    if (response.writableNeedDrain) return;
    const fields = { ...document, castles: all.map(({ name }) => name) };
    const changed = Object.entries(fields).flatMap(([key, value]) => {
      const before = sent.get(key);
      if (before?.value === value) return [];
      const text = JSON.stringify(value ?? null);
      sent.set(key, { value, text });
      return before?.text === text ? [] : [`${JSON.stringify(key)}:${text}`];
    });
    if (changed.length > 0) response.write(`data: {${changed.join(",")}}\n\n`);
  };
  const stop = watcher.watch(send);
  send(watcher.document);
  response.on("drain", () => send(watcher.document));
  const heartbeat = setInterval(() => {
    if (!response.writableNeedDrain) response.write("event: alive\ndata: 1\n\n");
  }, HEARTBEAT_MS);
  response.on("close", () => {
    clearInterval(heartbeat);
    stop();
  });
}
