import type { ComponentChildren } from "preact";
import { createContext } from "preact";
import { useContext, useState } from "preact/hooks";
import { splitCommands } from "../src/features/dashboard/commands-in-text.ts";

/** The file to pass to commands with -f; undefined for the default file. */
export const SpecFile = createContext<string | undefined>(undefined);

/** Shows a hint with a copy button for each command in it. */
export function Hint({ text }: { readonly text: string }): ComponentChildren {
  const parts = splitCommands(text, useContext(SpecFile));
  return (
    <span class="hint">
      {parts.map(({ text: part, isCommand }) =>
        isCommand ? <Command key={part} text={part} /> : <span key={part}>{part}</span>,
      )}
    </span>
  );
}

function Command({ text }: { readonly text: string }) {
  const [copied, setCopied] = useState(false);
  const copy = async () => {
    await navigator.clipboard.writeText(text);
    setCopied(true);
    setTimeout(() => setCopied(false), 2_000);
  };
  return (
    <span class="command">
      <code>{text}</code>
      <button type="button" onClick={() => void copy()} aria-label={`Copy: ${text}`}>
        {copied ? "copied" : "copy"}
      </button>
    </span>
  );
}
