import { type Keys, REGISTRY } from "../../../clients/etcd/history.ts";
import { Message } from "../../../clients/etcd/protobuf.ts";
import { type Manifest, manifestOf } from "../../../manifests/read/objects/manifest.ts";
import { parseJson } from "../../../support/json.ts";

/* The field numbers are those of generated.proto in k8s.io/api. */

/** What a backup's snapshot shows about the dependencies between applications. */
export interface StoredCluster {
  /** Flux's Kustomizations and HelmReleases. */
  readonly deployers: readonly Manifest[];
  /** NAMESPACE/NAME */
  readonly claims: ReadonlySet<string>;
  /** The namespaces of the pod network. */
  readonly network: readonly string[];
  /** The namespaces of CSI drivers. */
  readonly storage: readonly string[];
  /** The namespace of kustomize-controller. */
  readonly flux: string | undefined;
  /** Custom resources that own pods or workloads. */
  readonly operated: readonly { group: string; namespace: string; object: string; ownsPods: boolean }[];
  /** Operators and admission webhooks, with the API groups that they handle. */
  readonly handlers: readonly { namespace: string; groups: readonly string[] }[];
}

export function parseGroup(apiVersion: string): string {
  return apiVersion.replace(/\/?[^/]*$/, "");
}

export function isCustomGroup(group: string): boolean {
  return group.includes(".") && !group.endsWith(".k8s.io");
}

export function readStoredCluster(keys: Keys): StoredCluster {
  const read = (...folders: string[]) =>
    [...keys].flatMap(([key, { value }]) =>
      folders.some((one) => key.startsWith(`${REGISTRY}${one}/`)) ? [value] : [],
    );
  const decode = (...folders: string[]) =>
    read(...folders)
      .filter((value) => value.toString("latin1", 0, 4) === "k8s\0")
      .map((value) => new Message(value.subarray(4)).message(2));
  const pods = decode("pods");
  const findMounting = (path: string) =>
    pods
      .filter((pod) =>
        pod
          .message(2)
          .messages(1)
          .some((volume) => volume.message(2).message(1).text(1).startsWith(path)),
      )
      .map((pod) => pod.message(1).text(3));
  return {
    deployers: read("kustomize.toolkit.fluxcd.io", "helm.toolkit.fluxcd.io").flatMap(
      (value) => manifestOf(parseJson(value.toString()), "the backup") ?? [],
    ),
    claims: new Set(
      decode("persistentvolumeclaims").map(
        (claim) => `${claim.message(1).text(3)}/${claim.message(1).text(1)}`,
      ),
    ),
    network: findMounting("/etc/cni"),
    storage: findMounting("/var/lib/kubelet/plugins_registry"),
    flux: decode("deployments")
      .find((one) => one.message(1).text(1) === "kustomize-controller")
      ?.message(1)
      .text(3),
    operated: [
      ...listCustomOwners(
        pods.filter((pod) => pod.message(3).text(1) === "Running"),
        true,
      ),
      ...listCustomOwners(decode("deployments", "statefulsets", "daemonsets"), false),
    ],
    handlers: [
      ...listOperators(decode("clusterroles"), decode("clusterrolebindings", "rolebindings")),
      ...decode("mutatingwebhookconfigurations", "validatingwebhookconfigurations")
        .flatMap((configuration) => configuration.messages(2))
        .map((webhook) => ({
          namespace: webhook.message(2).message(1).text(1),
          groups: webhook.messages(3).flatMap((rule) => rule.message(2).list(1).map(String)),
        })),
    ],
  };
}

function listCustomOwners(objects: readonly Message[], ownsPods: boolean): StoredCluster["operated"] {
  return objects.flatMap((object) => {
    const namespace = object.message(1).text(3);
    return object
      .message(1)
      .messages(13)
      .map((owner) => ({
        group: parseGroup(owner.text(5)),
        namespace,
        object: `${owner.text(1)} ${namespace}/${owner.text(3)}`,
        ownsPods,
      }))
      .filter(({ group }) => isCustomGroup(group));
  });
}

/** An operator is a service account that may write the status of custom resources. */
function listOperators(roles: readonly Message[], bindings: readonly Message[]): StoredCluster["handlers"] {
  const groups = new Map(
    roles.map((role) => [
      role.message(1).text(1),
      role
        .messages(2)
        .filter((rule) => rule.list(1).some((verb) => /^(?:update|patch|\*)$/.test(String(verb))))
        .filter((rule) => rule.list(3).some((resource) => /\/status$|^\*$/.test(String(resource))))
        .flatMap((rule) => rule.list(2).map(String))
        .filter(isCustomGroup),
    ]),
  );
  return bindings.flatMap((binding) =>
    binding.messages(2).map((subject) => ({
      namespace: subject.text(4),
      groups: groups.get(binding.message(3).text(3)) ?? [],
    })),
  );
}
