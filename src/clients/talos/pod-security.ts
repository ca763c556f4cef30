import { getAt, getList, getMapping } from "../../spec/config-tree.ts";
import { formatDocuments, splitDocuments } from "./config-text.ts";

/**
 * Lists each of PodSecurity's exemptions once. Talos exempts kube-system and appends the lists of patches, and the API
 * server exits on a duplicate. A configuration without one keeps its bytes.
 */
export function omitRepeatedExemptions(config: string): string {
  if (!config.includes("PodSecurity")) return config;
  const documents = splitDocuments(config);
  const plugins = documents
    .flatMap((document) =>
      document["kind"] === "KubeAdmissionControlConfig"
        ? document
        : getList(document, "cluster.apiServer.admissionControl"),
    )
    .filter((plugin) => getAt(plugin, "name") === "PodSecurity");
  const repeating = plugins
    .flatMap((plugin) => Object.values(getMapping(plugin, "configuration.exemptions")))
    .filter((list): list is unknown[] => Array.isArray(list) && new Set(list).size < list.length);
  for (const list of repeating) list.splice(0, list.length, ...new Set(list));
  return repeating.length === 0 ? config : formatDocuments(documents).reveal();
}
