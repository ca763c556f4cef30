import { stringify } from "yaml";
import type { Castle } from "../../../spec/castle.ts";
import { findBootstrap } from "./plan.ts";

const MANIFESTS = "network/manifests.yaml";
const VALUES = "network/values.yaml";

/** Kubernetes and Helm read YAML 1.1. */
const format = (value: unknown) => stringify(value, { compat: "yaml-1.1" });

/** The files of the pod network, and the commands that install them by hand. */
export function renderBootstrap(castle: Castle) {
  const { manifests, chart } = findBootstrap(castle);
  const files = new Map<string, string>();
  const commands: string[] = [];
  if (manifests.length > 0) {
    files.set(MANIFESTS, manifests.map(format).join("---\n"));
    commands.push(`kubectl apply --server-side --filename ${MANIFESTS}`);
  }
  if (chart !== undefined) {
    const { name, repository = "https://helm.cilium.io", version, path, release, namespace } = chart;
    const remote = repository.startsWith("oci:") ? `${repository}/${name}` : `${name} --repo ${repository}`;
    files.set(VALUES, format(chart.values));
    commands.push(
      `helm install ${release} ${path ?? `${remote} --version ${version}`} --namespace ${namespace} --create-namespace --values ${VALUES}`,
    );
  }
  return { files, commands };
}
