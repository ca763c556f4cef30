import { getAt } from "../../spec/config-tree.ts";

/** Keys that say which kind of document a patch is. */
export const DOCUMENT_KEYS: readonly string[] = ["apiVersion", "kind"];

const CRASH = "talosctl crashes when it reads this";

/** Splits talosctl's error output into reasons, without places in temporary files. They may quote values of patches. */
export function parseRejections(stderr: string): readonly string[] {
  if (/^(?:panic|fatal error): [^]*^goroutine \d/m.test(stderr)) return [CRASH];
  // A copy of the unknown part of the patch follows. So does the usage, if the error contains "flag" or "command".
  const [errors = ""] = stderr.split(/(?<=unknown keys found during decoding):|^Usage:$/m);
  const reasons = errors
    .split("\n")
    .filter((line) => !/^WARNING|errors?(?: occurred)?:$/.test(line))
    .map((line) =>
      line
        .replace(/^\s*\* |^.*\bline \d+\)?: /, "")
        .replace(/ \(line \d+\)$/, "")
        .trim(),
    )
    .filter((line) => line !== "");
  return reasons.length === 0 ? ["talosctl gives no reason"] : [...new Set(reasons)];
}

export interface Rejection {
  readonly by: "Talos" | "castle";
  /** Without the values of patches. */
  readonly reason: string;
  readonly hint: string | undefined;
}

const HINTS: readonly (readonly [RegExp, string])[] = [
  [
    new RegExp(CRASH),
    "a key without a value or an empty list item can cause this: complete it, or remove it",
  ],
  [/unknown keys/, "check the spelling and the indentation of this key"],
  [/only .* on control plane|non-controlplane/, "move it to nodes.controlPlanes.patches"],
  [
    /lookup failed|missing (path|value|key)|nonexistent key/,
    "this node's configuration has no such path; if only control planes have it, move the patch to nodes.controlPlanes.patches",
  ],
  [/duplicate key slot|disk encryption .* both/, "set the encryption in one place, such as disks.encryption"],
  [
    /already .*v1alpha1|v1alpha1 config/,
    "another patch sets this section under machine or cluster: write both in the same form",
  ],
];

export function explainRejection(reason: string, patches: readonly object[]): Rejection {
  const [, hint] = HINTS.find(([words]) => words.test(reason)) ?? [];
  return { by: "Talos", reason: reason === CRASH ? reason : hidePatchValues(reason, patches), hint };
}

const HIDDEN = "***";

/** Any value of a patch may be a password. Talos quotes values whole, shortened or escaped. */
export function hidePatchValues(reason: string, patches: readonly object[]): string {
  const values = listPatchValues(patches).toSorted((one, other) => other.length - one.length);
  const unquoted = reason
    .replace(/`.*`|`.*$/, HIDDEN)
    .replaceAll(/"((?:[^"\\]|\\.)*)"/g, (quoted, text: string) =>
      text !== "" && (text.includes("\\") || values.some((value) => value.includes(text))) ? HIDDEN : quoted,
    );
  return values.reduce((text, value) => hideWord(text, value), unquoted);
}

function hideWord(text: string, word: string): string {
  if (!text.includes(word)) return text;
  const literal = word.replaceAll(/\W/g, String.raw`\$&`);
  return text.replaceAll(new RegExp(String.raw`(?<!\w)${literal}(?!\w)`, "g"), HIDDEN);
}

/** Each line of each text in the patches. */
export function listPatchValues(patches: readonly object[]): readonly string[] {
  return patches.flatMap((patch) =>
    Object.entries(patch)
      .filter(([key]) => !DOCUMENT_KEYS.includes(key))
      .flatMap(([, value]) => listValues(Array.isArray(patch) ? getAt(value, "value") : value)),
  );
}

function listValues(value: unknown): readonly string[] {
  if (typeof value === "string") return value.split("\n").flatMap((line) => line.match(/\S(?:.*\S)?/) ?? []);
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, child]) => (key === "$patch" ? [] : listValues(child)));
}
