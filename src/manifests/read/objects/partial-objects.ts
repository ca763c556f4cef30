import { selectMap, selectStrings } from "./fields.ts";
import type { Manifest } from "./manifest.ts";

/** Objects in kube-system that Talos creates before Flux or Argo CD runs. */
const TALOS_OBJECT =
  /^(?:Deployment coredns|Service kube-dns|DaemonSet kube-(?:proxy|flannel)|ServiceAccount (?:coredns|flannel|kube-proxy))$/;

/** Whether a manifest in a file may hold only the fields that it adds to an existing object. */
export function mayBePartial({ kind, name, namespace, body, appliedBy, labels }: Manifest): boolean {
  if (namespace === "kube-system" && TALOS_OBJECT.test(`${kind} ${name}`)) return true;
  const metadata = { ...labels, ...selectMap(body, "metadata.annotations") };
  if (/^merge$/i.test(String(metadata["kustomize.toolkit.fluxcd.io/ssa"]))) return true;
  const own = String(metadata["argocd.argoproj.io/sync-options"]);
  const inherited = ["spec", "spec.template.spec"].flatMap((spec) =>
    selectStrings(appliedBy?.body, `${spec}.syncPolicy.syncOptions`),
  );
  // Many Applications use server-side apply for complete objects. Argo CD documents partial ones with both options.
  const options = [own, ...inherited].join();
  return options.includes("ServerSideApply=true") && options.includes("Validate=false");
}
