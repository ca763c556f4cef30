import type { ComponentChildren } from "preact";

export type Mood = "good" | "warning" | "bad" | "unknown" | "working" | "info";

const SIGNS: Readonly<Record<Mood, readonly [sign: string, word: string]>> = {
  good: ["✓", "OK"],
  warning: ["!", "warning"],
  bad: ["✗", "error"],
  unknown: ["?", "unknown"],
  working: ["…", "in progress"],
  info: ["·", "notice"],
};

/** Colour is never the only sign. */
export function Mark({ mood }: { readonly mood: Mood }) {
  const [sign, word] = SIGNS[mood];
  return (
    <span class={`mark ${mood}`} role="img" aria-label={word}>
      {sign}
    </span>
  );
}

export function Card({ title, children }: { readonly title: string; readonly children: ComponentChildren }) {
  return (
    <section class="card">
      <h2>{title}</h2>
      {children}
    </section>
  );
}

/** How much of something is used, with its words beside it. */
export function Meter({
  label,
  share,
  words,
}: {
  readonly label: string;
  readonly share: number;
  readonly words: string;
}) {
  return (
    <div class="meter">
      <span>{label}</span>
      <progress max={1} value={Math.min(1, share)} aria-label={`${label} ${words}`} />
      <span>{words}</span>
    </div>
  );
}
