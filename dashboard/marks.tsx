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

/** A status symbol, so that color is never the only indicator. */
export function Mark({ mood }: { readonly mood: Mood }): ComponentChildren {
  const [sign, word] = SIGNS[mood];
  return (
    <span class={`mark ${mood}`} role="img" aria-label={word}>
      {sign}
    </span>
  );
}

export function Card({
  title,
  children,
}: {
  readonly title: string;
  readonly children: ComponentChildren;
}): ComponentChildren {
  return (
    <section class="card">
      <h2>{title}</h2>
      {children}
    </section>
  );
}

/** A usage bar with a label and a value. */
export function Meter({
  label,
  share,
  words,
}: {
  readonly label: string;
  readonly share: number;
  readonly words: string;
}): ComponentChildren {
  return (
    <div class="meter">
      <span>{label}</span>
      <progress max={1} value={Math.min(1, share)} aria-label={`${label} ${words}`} />
      <span>{words}</span>
    </div>
  );
}
