import { stringify } from "yaml";
import type { Bootstrap, Castle } from "../../../spec/castle.ts";
import { listNamespaces } from "./bootstrap-list.ts";
import { findBootstrap } from "./plan.ts";

/** Kubernetes and Helm read YAML 1.1. */
const format = (value: unknown) => stringify(value, { compat: "yaml-1.1" });

export interface RenderedBootstrap {
  readonly files: ReadonlyMap<string, string>;
  readonly commands: readonly string[];
}

/** The files of the pod network and of `bootstrap`, and the commands that install them by hand. */
export function renderBootstrap(castle: Castle): RenderedBootstrap {
  const entries = [
    renderEntry("network/", findBootstrap(castle)),
    ...(castle.bootstrap ?? []).map((entry, index) => {
      const missing = listNamespaces(entry)
        .filter((name) => entry.manifests.length > 0 && !isListed(castle, name, index))
        .map((name) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } }));
      return renderEntry(`bootstrap/${index + 1}-`, {
        ...entry,
        manifests: [...missing, ...entry.manifests],
      });
    }),
  ];
  return {
    files: new Map(entries.flatMap(({ files }) => [...files])),
    commands: entries.flatMap(({ commands }) => commands),
  };
}

/** Whether an entry up to this one has the namespace. Applying it again without its labels would remove them. */
function isListed({ bootstrap = [] }: Castle, namespace: string, last: number): boolean {
  return bootstrap
    .slice(0, last + 1)
    .some(({ manifests }) =>
      manifests.some(({ kind, metadata }) => kind === "Namespace" && metadata.name === namespace),
    );
}

function renderEntry(prefix: string, { manifests, chart }: Bootstrap) {
  const files = new Map<string, string>();
  const commands: string[] = [];
  if (manifests.length > 0) {
    files.set(`${prefix}manifests.yaml`, manifests.map(format).join("---\n"));
    commands.push(`kubectl apply --server-side --filename ${prefix}manifests.yaml`);
  }
  if (chart !== undefined) {
    const { name, repository = "https://helm.cilium.io", version, path, release, namespace } = chart;
    const remote = repository.startsWith("oci:") ? `${repository}/${name}` : `${name} --repo ${repository}`;
    files.set(`${prefix}values.yaml`, format(chart.values));
    commands.push(
      `helm install ${release} ${path ?? `${remote} --version ${version}`} --namespace ${namespace} --create-namespace --values ${prefix}values.yaml`,
    );
  }
  return { files, commands };
}
