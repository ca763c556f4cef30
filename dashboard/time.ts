import { useEffect, useState } from "preact/hooks";

/** Milliseconds since 1970. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

/** The position of a timestamp in a span, in percent. */
export function place(at: number, { from, to }: Span): number {
  return Math.min(100, Math.max(0, (100 * (at - from)) / (to - from)));
}

/** Formats a time such as 14:05 in the user's locale. */
export function formatClock(at: number): string {
  return new Date(at).toLocaleTimeString([], { hour: "2-digit", minute: "2-digit" });
}

const UNITS = [
  [86_400, "d"],
  [3_600, "h"],
  [60, "min"],
  [1, "s"],
] as const;

/** Keeps a number and its unit on the same line. */
const NO_BREAK = "\u00A0";

/** The two largest units: 1 h 5 min, 40 s. */
export function formatSeconds(seconds: number): string {
  let left = Math.max(0, Math.round(seconds));
  const parts: string[] = [];
  for (const [size, unit] of UNITS) {
    const count = Math.floor(left / size);
    left -= count * size;
    if (count > 0 || (size === 1 && parts.length === 0)) parts.push(`${count}${NO_BREAK}${unit}`);
    else if (parts.length > 0) break;
  }
  return parts.slice(0, 2).join(" ");
}

export function secondsSince(time: string, now: number): number {
  return (now - Date.parse(time)) / 1_000;
}

/** The current timestamp, updated every second. */
export function useNow(): number {
  const [now, setNow] = useState(Date.now());
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), 1_000);
    return () => clearInterval(timer);
  }, []);
  return now;
}
