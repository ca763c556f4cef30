import { join, posix } from "node:path";
import { sha256 } from "../../../support/sha256.ts";
import { selectString, selectStrings, selectValues } from "../objects/fields.ts";
import { type BuiltObject, type Fields, nameOf } from "../repository/objects.ts";
import type { SourceFiles } from "../repository/source-files.ts";
import { globToRegExp } from "../repository/source-ignore.ts";
import { attempt, locateChart, type ReleaseInputs, type RemoteChart } from "./inputs.ts";
import { readLocalChart, readText, readValuesFile } from "./local-chart.ts";
import { ENCRYPTED, parseSetValue, parseValues } from "./values.ts";
import { asMapping, isMapping, listLeaves, asList, asText } from "../../../spec/config-tree.ts";

/** Reads one source of an Application as Argo CD does. */
export async function readArgoRelease(
  application: BuiltObject,
  source: Fields,
  files: SourceFiles,
): Promise<ReleaseInputs> {
  const helm = asMapping(source["helm"]);
  const destination = selectString(application.body, "spec.destination.namespace") ?? "default";
  const namespace = asText(helm["namespace"]) || destination;
  const remote = locateRemote(source);
  const path = posix.join(asText(source["path"]), ".");
  const chart = remote ?? (await readLocalChart(files, join(files.root, path)));
  const expand = (text: unknown) =>
    asText(text)
      .replaceAll(/\$(?:ARGOCD_APP_NAME\b|\{ARGOCD_APP_NAME\})/g, () => nameOf(application))
      .replaceAll(/\$(?:ARGOCD_APP_NAMESPACE\b|\{ARGOCD_APP_NAMESPACE\})/g, () => destination);
  const locate = (file: string) =>
    join(files.root, /^[$/]/.test(file) ? file.replace(/^[^/]*/, "") : join(path, file));
  const isOptional = helm["ignoreMissingValueFiles"] === true;
  // The helm-secrets plugin decrypts files with this scheme.
  const valueFiles = selectStrings(helm, "valueFiles").map((file) =>
    expand(file).replace(/^secrets[\w+-]*:\/\/(?:.*\?)?/, ""),
  );
  const inline = helm["valuesObject"] ?? helm["values"];
  const layers = [
    ...valueFiles.flatMap((file): ReleaseInputs["layers"] => {
      if (file.includes("://"))
        return [{ failure: "castle does not download values files", isRejected: false }];
      if (remote !== undefined && !file.startsWith("$")) return [{ file, isOptional }];
      return expandGlob(files, locate(file)).map((one) => readValuesFile(files, one, isOptional));
    }),
    attempt(() => ({ values: isMapping(inline) ? inline : parseValues(asText(inline), "helm.values") })),
    ...asList(helm["parameters"])
      .map(asMapping)
      .map(({ name, value, forceString }) => ({
        path: asText(name),
        value: forceString === true ? expand(value) : parseSetValue(expand(value)),
      })),
    ...asList(helm["fileParameters"])
      .map(asMapping)
      .map(({ name, path: file }) =>
        attempt(() => ({ path: asText(name), value: readText(files, locate(expand(file))) })),
      ),
  ];
  const encrypted = listLeaves(layers)
    .filter(({ value }) => asText(value).startsWith(ENCRYPTED))
    .map(({ value }) => value);
  const isReadable = [chart, ...layers].every((one) => !("failure" in one));
  return {
    name: asText(helm["releaseName"]) || nameOf(application),
    namespace,
    storageNamespace: namespace,
    chart: remote?.name ?? path,
    version: "version" in chart ? chart.version : undefined,
    secrets: [],
    hidden: encrypted.length === 0 ? undefined : sha256(JSON.stringify(encrypted)),
    source: chart,
    layers: source["plugin"]
      ? [{ failure: "it needs a plugin, which castle does not run", isRejected: false }, ...layers]
      : layers,
    opaque: isReadable ? source["plugin"] : [source, selectValues(application.body, "spec.sources")],
    skipsCrds: helm["skipCrds"] === true,
    skipsSchema: helm["skipSchemaValidation"] === true,
    kubernetesVersion: asText(helm["kubeVersion"]),
    apiVersions: selectStrings(helm, "apiVersions"),
  };
}

function locateRemote({ repoURL, chart, targetRevision }: Fields): RemoteChart | undefined {
  const [url, name, version] = [asText(repoURL), asText(chart), asText(targetRevision)];
  if (url.startsWith("oci://") && (name === "" || name === posix.basename(url)))
    return locateChart(posix.dirname(url), posix.basename(url), version);
  return name === "" ? undefined : locateChart(url.includes("://") ? url : `oci://${url}`, name, version);
}

function expandGlob(files: SourceFiles, path: string): readonly string[] {
  if (!path.includes("*")) return [path];
  const pattern = globToRegExp(path);
  const found = files.filesBelow(files.root).filter((file) => pattern.test(file));
  return found.length === 0 ? [path] : found;
}
