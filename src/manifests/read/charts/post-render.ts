import { randomUUID } from "node:crypto";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { selectMap } from "../objects/fields.ts";
import { itemsOf } from "../objects/manifest.ts";
import { readDocuments, type YamlFile } from "../objects/yaml-documents.ts";
import { CLUSTER_SCOPED } from "../repository/fallback.ts";
import { type Entry, type Kustomization, listEntries } from "../repository/kustomization.ts";
import type { KustomizeProgram } from "../repository/kustomize-program.ts";
import { copyFields, type Fields, fieldsAt } from "../repository/objects.ts";
import { ChartError, type ReleaseInputs } from "./inputs.ts";
import type { RenderedChart } from "./release.ts";
import { CRD_FILE } from "./templates.ts";
import { isMapping, asText } from "../../../spec/config-tree.ts";

/** Separates the files of the folder crds from the templates in Helm's output. */
export function splitOutput(output: string): { crds: string; templates: string } {
  const parts = { crds: "", templates: "" };
  for (const part of output.split(/^(?=---\n# Source: )/m)) {
    const path = /^---\n# Source: (.*)/.exec(part)?.[1] ?? "";
    // Early releases of Helm 3 omit the chart's name here.
    const isCrd = CRD_FILE.test(path.replace(/^[^/]*\//, "")) || /^crds\/[^/]+$/.test(path);
    parts[isCrd ? "crds" : "templates"] += part;
  }
  return parts;
}

/** @throws ChartError */
export function listObjects({ documents, problems }: YamlFile): readonly Fields[] {
  if (problems.length > 0) throw new ChartError("castle cannot read the YAML that the chart renders");
  return documents
    .flatMap(({ body }) => itemsOf(body))
    .filter(isMapping)
    .filter((body) => "kind" in body)
    .map(copyFields);
}

/** Applies Flux's post-renderers in one build. @param folder a private folder @throws ChartError */
export async function postRender(
  text: string,
  { postRenderers = [] }: ReleaseInputs,
  program: KustomizeProgram,
  folder: string,
): Promise<readonly Fields[]> {
  if (postRenderers.length === 0 || text.trim() === "") return listObjects(readDocuments(text));
  if ((await program.select()) === undefined)
    throw new ChartError("its postRenderers need kustomize or kubectl; install either");
  const file = join(folder, `${randomUUID()}.yaml`);
  await writeFile(file, text, { mode: 0o600 });
  const entry: Entry = {
    field: "resources",
    value: file,
    isItem: true,
    at: { file, line: 1, path: [] },
    files: [],
  };
  const root = postRenderers.reduce<Kustomization>(
    (child, header) => ({ folder, header, entries: [{ ...entry, child }] }),
    { folder, header: {}, entries: [entry] },
  );
  const outcome = await program.build(root, listEntries(root));
  await rm(file);
  if ("output" in outcome) return listObjects(outcome.output);
  if ("failure" in outcome) throw new ChartError(`kustomize ${outcome.failure}`);
  // Other messages quote the patch or the object.
  const cause =
    /no (?:resource )?matches (?:for Id|strategic merge patch) [^\s;]+|\w+ operation does not apply: doc is missing \w+: \S+|Unable to remove nonexistent key: \S+/.exec(
      outcome.error,
    )?.[0];
  throw new ChartError(
    `its postRenderers fail: ${cause?.replace(/:$/, "") ?? "kustomize cannot apply them"}`,
    cause !== undefined,
  );
}

/** Adds the namespace and `commonMetadata` in place, separates the hooks, and drops the tests. */
export function sortObjects(
  all: readonly Fields[],
  inputs: ReleaseInputs,
): Pick<RenderedChart, "objects" | "hooks"> {
  const [objects, hooks]: [Fields[], Fields[]] = [[], []];
  for (const body of all) {
    const metadata = fieldsAt(body, "metadata");
    const kind = asText(body["kind"]);
    if (inputs.skipsNamespace !== true && kind !== "Namespace" && !CLUSTER_SCOPED.includes(kind))
      metadata["namespace"] ||= inputs.namespace;
    for (const key of ["labels", "annotations"]) {
      const pairs = inputs.commonMetadata?.[key];
      if (isMapping(pairs)) Object.assign(fieldsAt(metadata, key), pairs);
    }
    const hook = selectMap(metadata, "annotations")["helm.sh/hook"];
    if (hook === undefined) objects.push(body);
    else if (/pre-|post-/i.test(asText(hook))) hooks.push(body);
  }
  return { objects, hooks };
}
