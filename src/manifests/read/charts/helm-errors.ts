import { hideValues } from "../../../clients/kubernetes/helm.ts";
import type { Fields } from "../repository/objects.ts";
import { ChartError } from "./inputs.ts";
import { listLeaves, asText } from "../../../spec/config-tree.ts";

const MAX_MESSAGE_LENGTH = 500;
/** Flux, Argo CD, or a plugin replaces these before Helm sees them. */
const PLACEHOLDER = /\$\{|\$ARGOCD_|<path:|^\{\{[^{]*\}\}$/;
/** castle only assumes the cluster's version and APIs, and the cluster may have another Helm. */
const DEPENDS_ON_CLUSTER =
  /kube(?:rnetes)? ?version|\bCRDs?\b|CustomResourceDefinition|capabilit|api-?versions|\.\w+\/v\d|function "\w+" not defined|helm (?:v?\d|version)|metaschema/i;

/** A value in a configuration file or a URL, which is itself a value. */
const EMBEDDED_VALUE = /(?<=[:=] ?["']?)[^\s"'=:,@]+/g;

interface FailedRun {
  readonly values: Fields;
  readonly lacksValues: boolean;
  readonly usesLookup: boolean;
  readonly hasSecrets: boolean;
  /** The values.yaml of a chart in the repository. */
  readonly defaults?: Fields;
}

export function isSchemaError(error: string): boolean {
  return error.includes("values don't meet the specifications");
}

/** Decides whether the cluster would get the same error, and removes values from it. */
export function translateError(error: string, run: FailedRun): ChartError {
  const text = run.hasSecrets ? describePlaces(error) : removeValues(error, [run.values, run.defaults]);
  const message = text
    .replace(/^Use --debug flag.*/m, "")
    .replaceAll(/: '.*' (?=does not match pattern|is not valid)/g, ": the value ")
    .replaceAll(/(?:map\[\w+(?: \{\})?\]interface|unknown anchor|cannot unmarshal !!).*/g, "an invalid value")
    .replaceAll(/[\s\p{Cc}]+/gu, " ")
    .trim();
  const half = MAX_MESSAGE_LENGTH / 2;
  const short =
    message.length > MAX_MESSAGE_LENGTH ? `${message.slice(0, half)} … ${message.slice(-half)}` : message;
  return new ChartError(`Helm fails: ${short}`, isCertain(error, run));
}

/** The places of templates and values stay, even if a value is a part of them. */
function removeValues(error: string, values: unknown): string {
  // A template may take a value apart, and Go escapes what it quotes.
  const texts = listLeaves(values)
    .flatMap(({ value }) => (typeof value === "boolean" ? [] : asText(value)))
    .flatMap((text) => [
      text,
      ...text.split("\n").flatMap((line) => [line.trim(), JSON.stringify(line.trim()).slice(1, -1)]),
      ...text.split(/[\s"'=:,@]+/).filter((word) => /\d/.test(word)),
      ...(text.match(EMBEDDED_VALUE) ?? []),
      // Go prints a number of seven or more digits as 1.234567e+06.
      ...(/^\d{7,}$/.test(text)
        ? [
            Number(text)
              .toExponential()
              .replace(/\+(?=\d$)/, "+0"),
          ]
        : []),
    ]);
  return error
    .replaceAll(/\\u00(26|3c|3e)/g, (_, code: string) => Buffer.from(code, "hex").toString())
    .replace(/(?<=error calling tpl: ).*/s, (rest) => rest.replaceAll(/"(?:[^"\\]|\\.)*"|<[^<>]*>/gs, "…"))
    .replaceAll(/(?<=(?:imum|multipleOf): got )[^\s]+(?=, want)|(?<=can't iterate over ).*/gs, "***")
    .split(/([\w./-]+\/templates\/[\w./:-]+|<[.$][\w.$]*>|- at '[^']*')/)
    .map((part, at) => (at % 2 === 1 ? part : hideValues(part, texts)))
    .join("");
}

/** A template can encode a secret in any way, so only the file or the paths of the values are safe to show. */
function describePlaces(error: string): string {
  const places = isSchemaError(error)
    ? error.match(/(?<=^ *- at )'[^']*'(?:: (?:additional|missing) propert.*)?/gm)
    : /^(?:execution error at \(|template: |(?:YAML )?parse error (?:on |at \())?([\w./-]+\/templates\/[\w./-]+(?::\d+)?)/
        .exec(error)
        ?.slice(1);
  return `error at ${places?.join(", ") ?? "an unknown place"} (the message is hidden, because values come from a Secret)`;
}

/** The items of a schema error that each fail the release. Alternatives stay with the item that lists them. */
function listProblems(error: string): readonly string[] {
  return error.match(/^( *)- (?!.*(?:validation failed|'allOf' failed|\(allOf\))$).*(?:\n\1 .*)*/gm) ?? [];
}

function isCertain(error: string, { values, lacksValues, usesLookup }: FailedRun): boolean {
  const unknown = listLeaves(values).filter(
    ({ path, value }) => PLACEHOLDER.test(asText(value)) || PLACEHOLDER.test(path.join()),
  );
  if (isSchemaError(error) && !error.includes("metaschema")) {
    // The paths in a subchart's errors lack its name, so only their ends are compared.
    const ends = unknown.flatMap(({ path }) => [`/${path.at(-1)}':`, `${path.at(-1)}: `]);
    return listProblems(error)
      .filter((problem) => !PLACEHOLDER.test(problem) && !ends.some((end) => problem.includes(end)))
      .some((problem) => !lacksValues || /^.*additional propert/i.test(problem));
  }
  if (DEPENDS_ON_CLUSTER.test(error)) return false;
  if (error.startsWith("parse error")) return true;
  return !lacksValues && !usesLookup && (unknown.length === 0 || error.includes("nil pointer"));
}
