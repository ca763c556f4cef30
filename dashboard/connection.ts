import { useEffect, useState } from "preact/hooks";
import type { DashboardDocument } from "../src/dashboard/document.ts";

export interface Seen extends DashboardDocument {
  /** Names of all castles, in the order of their numbers. */
  readonly castles: readonly string[];
}

export interface Connection {
  readonly seen: Seen | undefined;
  /** Milliseconds since 1970 when the server stopped answering; undefined: it answers. */
  readonly lostAt: number | undefined;
}

/** Milliseconds without a word after which the connection is given up: the server says every 15 s that it lives. */
const SILENCE_MS = 40_000;
const RETRY_DELAY_MS = 3_000;
const UNKNOWN: Connection = { seen: undefined, lostAt: undefined };

/** Follows one cluster, also across a lost server and a sleep. The server sends everything first, then what changes. */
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
    // A browser gives up where it was refused, and waits for ever where a tunnel broke.
    const timer = setInterval(() => {
      const now = Date.now();
      // After a sleep the first try may still bring everything back at once.
      if (now - heardAt > SILENCE_MS && events.readyState === EventSource.CONNECTING) lose(heardAt);
      const isSilent = now - Math.max(heardAt, openedAt) > SILENCE_MS;
      if (events.readyState !== EventSource.CLOSED && !isSilent) return;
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
