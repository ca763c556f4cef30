import { withKubernetesApi } from "../../cluster/secrets/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import {
  readCertificates,
  type ClusterCertificates,
} from "../../cluster/platform/certificates/certificate-state.ts";

/** The certificates of the sites, and the others that the cluster requests. */
export function listCertificates(context: CastleContext): Promise<ClusterCertificates> {
  const { castle, now, signal } = context;
  return withKubernetesApi(context, openSecretStore(context), (api) =>
    readCertificates(api, castle, { now: now(), signal }),
  );
}
