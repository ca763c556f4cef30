import { readFile } from "node:fs/promises";
import { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { buildKubeconfig } from "../../../clients/kubernetes/kubeconfig.ts";
import type { Secret } from "../../../support/secret.ts";

const ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";

/** The API of the cluster that this pod runs in. The caller closes it. */
export async function openClusterApi(): Promise<KubernetesApi> {
  // The kubelet replaces the token before it expires.
  return new KubernetesApi(await readKubeconfig(), readKubeconfig);
}

async function readKubeconfig(): Promise<Secret> {
  const { KUBERNETES_SERVICE_HOST: host = "", KUBERNETES_SERVICE_PORT: port = "443" } = process.env;
  return buildKubeconfig({
    cluster: {
      server: `https://${host.includes(":") ? `[${host}]` : host}:${port}`,
      "certificate-authority-data": await readFile(`${ACCOUNT}/ca.crt`, "base64"),
    },
    user: { token: await readFile(`${ACCOUNT}/token`, "utf8") },
  });
}
