import { useEffect, useState } from "preact/hooks";
import type { DashboardDocument } from "../src/features/dashboard/documents.ts";

export interface Seen extends DashboardDocument {
  /** The names of all clusters, by index. */
  readonly castles: readonly string[];
}

export interface Connection {
  readonly seen: Seen | undefined;
  /** When the server stopped responding; undefined while connected. */
  readonly lostAt: number | undefined;
}

/** Reconnect after this long without a message. The server sends a heartbeat every 15 s. */
const IDLE_TIMEOUT_MS = 40_000;
const RETRY_DELAY_MS = 3_000;
const UNKNOWN: Connection = { seen: undefined, lostAt: undefined };

/** Subscribes to one cluster and reconnects as needed. The server sends the full document, then only changes. */
export function useCastle(castle: number): Connection {
  const [connection, setConnection] = useState(UNKNOWN);
  useEffect(() => {
    let events: EventSource;
    let openedAt = 0;
    let heardAt = Date.now();
    const lose = (at: number) => setConnection(({ seen, lostAt = at }) => ({ seen, lostAt }));
    const open = () => {
      openedAt = Date.now();
      events = new EventSource(`/events?castle=${castle}`);
      events.onmessage = ({ data }: MessageEvent<string>) => {
        heardAt = Date.now();
        const changes: Seen = JSON.parse(data);
        setConnection(({ seen }) => ({ seen: { ...seen, ...changes }, lostAt: undefined }));
      };
      events.addEventListener("alive", () => {
        heardAt = Date.now();
      });
      events.onerror = () => lose(Date.now());
    };
    setConnection(UNKNOWN);
    open();
    // EventSource does not retry after a rejection, and waits forever on a broken tunnel.
    const timer = setInterval(() => {
      const now = Date.now();
      // After the computer wakes up, the first attempt may still succeed.
      if (now - heardAt > IDLE_TIMEOUT_MS && events.readyState === EventSource.CONNECTING) lose(heardAt);
      const isIdle = now - Math.max(heardAt, openedAt) > IDLE_TIMEOUT_MS;
      if (events.readyState !== EventSource.CLOSED && !isIdle) return;
      events.close();
      open();
    }, RETRY_DELAY_MS);
    return () => {
      clearInterval(timer);
      events.close();
    };
  }, [castle]);
  return connection;
}
