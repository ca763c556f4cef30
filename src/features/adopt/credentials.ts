import { Document, isMap, isPair, isScalar, visit } from "yaml";
import type { MachinePatch } from "../../spec/castle.ts";
import { isMapping } from "../../spec/config-tree.ts";
import { escapePlaceholders } from "../../spec/values.ts";
import { Secret } from "../../support/secret.ts";
import { isSetting } from "./credential-names.ts";
import type { Span } from "./credential-text.ts";
import { findCredentials } from "./credential-tree.ts";

/**
 * Replaces each part of a string that may be a credential with a reference to the secret store, and escapes what castle
 * would read as a placeholder.
 * @param values receives the replaced values by name; an equal value gets the same name
 */
export function extractCredentials(patch: MachinePatch, values: Map<string, Secret>): MachinePatch {
  const document = new Document(patch, { aliasDuplicateObjects: false });
  const found = findCredentials(document);
  visit(document, {
    Scalar(position, scalar, ancestors) {
      const text = scalar.value;
      if (position === "key" || typeof text !== "string") return;
      const keys = ancestors.filter(isPair).map(({ key }) => String(isScalar(key) ? key.value : key));
      const owners = ancestors.filter(isMap).flatMap((map) => {
        const name = map.get("name", true) ?? map.get("path", true);
        return isScalar(name) && !found.has(name) ? String(name.value).replace(/.*\//, "") : [];
      });
      let [written, offset] = ["", 0];
      for (const [start, end] of mergeSpans(text, addRepetitions(text, found.get(scalar) ?? []))) {
        const plain = text.slice(offset, start);
        const label = plain
          .slice(-200)
          .match(/[a-z][\w.-]+/gi)
          ?.findLast((word) => word !== "value");
        const name = storeValue(
          values,
          [...owners, label ?? keys.slice(-2)].flat().join("-"),
          text.slice(start, end),
        );
        written += `${escapePlaceholders(plain, keys)}\${secret:${name}}`;
        offset = end;
      }
      scalar.value = written + escapePlaceholders(text.slice(offset), keys);
    },
  });
  const extracted: unknown = document.toJS();
  return isMapping(extracted) ? extracted : {};
}

/** Adds every other occurrence of the found credentials. Skips short values and plain words, which also match names. */
function addRepetitions(text: string, spans: readonly Span[]): readonly Span[] {
  const all = [...spans];
  for (const value of new Set(spans.map((span) => text.slice(...span)))) {
    if (value.length < 8 || /^[a-z-]+$/.test(value) || isSetting(value)) continue;
    for (let at = text.indexOf(value); at >= 0; at = text.indexOf(value, at + value.length))
      all.push([at, at + value.length]);
  }
  return all;
}

/** Sorts and joins spans. Each takes the dollar signs before it, which would escape its placeholder. */
function mergeSpans(text: string, spans: readonly Span[]): readonly Span[] {
  const merged: [number, number][] = [];
  for (const [from, end] of spans
    .filter((span) => span[0] < span[1])
    .toSorted((one, other) => one[0] - other[0])) {
    let start = from;
    while (text[start - 1] === "$") start--;
    const last = merged.at(-1);
    if (last !== undefined && start <= last[1]) last[1] = Math.max(last[1], end);
    else merged.push([start, end]);
  }
  return merged;
}

function storeValue(values: Map<string, Secret>, stem: string, value: string): string {
  const wanted =
    stem
      .replaceAll(/\W+/g, "-")
      .slice(-48)
      .replace(/^[\d-]+/, "")
      .toLowerCase() || "value";
  let name = wanted;
  for (let count = 2; (values.get(name)?.reveal() ?? value) !== value; count++) name = `${wanted}-${count}`;
  values.set(name, new Secret(value));
  return name;
}
