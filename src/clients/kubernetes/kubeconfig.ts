import { parse, parseDocument, stringify } from "yaml";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { Secret } from "../../support/secret.ts";
import type { Credentials } from "../talos/talosconfig.ts";
import { ALTERNATIVES_EXTENSION } from "../../formats/kubernetes-keys.ts";

const entry = z.record(z.string(), z.unknown());
const contextShape = z.object({ cluster: z.string(), user: z.string() });
const kubeconfigShape = z.object({
  "current-context": z.string(),
  contexts: z.array(z.object({ name: z.string(), context: contextShape })),
  clusters: z.array(z.object({ name: z.string(), cluster: entry })),
  users: z.array(z.object({ name: z.string(), user: entry })),
});

/** The raw cluster and user entries of a context. */
export interface KubeconfigEntries {
  readonly cluster: Record<string, unknown>;
  readonly user: Record<string, unknown>;
}

/** The entries of the current context, if there is one. */
export function currentEntries(kubeconfig: Secret): KubeconfigEntries | undefined {
  const found = kubeconfigShape.safeParse(parse(kubeconfig.reveal())).data;
  const context = found?.contexts.find(({ name }) => name === found["current-context"])?.context;
  const cluster = found?.clusters.find(({ name }) => name === context?.cluster)?.cluster;
  const user = found?.users.find(({ name }) => name === context?.user)?.user;
  return cluster === undefined || user === undefined ? undefined : { cluster, user };
}

/** A kubeconfig with one context. */
export function buildKubeconfig({ cluster, user }: KubeconfigEntries): Secret {
  const name = "current";
  return new Secret(stringify(buildDocument(name, { name, cluster }, user)));
}

/** A kubeconfig for the same cluster, with one user who has this client certificate. All values are PEM. */
export function withClientCertificate(
  kubeconfig: Secret,
  user: string,
  { authority, certificate, key }: Credentials,
): Secret {
  const [found] = kubeconfigShape.safeParse(parse(kubeconfig.reveal())).data?.clusters ?? [];
  if (found === undefined)
    throw new CastleError("kubernetes/kubeconfig", { message: "The kubeconfig has no cluster" });
  const cluster = { ...found, cluster: { ...found.cluster, "certificate-authority-data": btoa(authority) } };
  const login = { "client-certificate-data": btoa(certificate), "client-key-data": btoa(key.reveal()) };
  const document = buildDocument(`${user}@${found.name}`, cluster, login, { namespace: "default" });
  return new Secret(stringify(document, { lineWidth: 0 }));
}

/** @param name of the context and of its user */
function buildDocument(name: string, cluster: { name: string; cluster: object }, user: object, scope = {}) {
  return {
    apiVersion: "v1",
    kind: "Config",
    "current-context": name,
    contexts: [{ name, context: { cluster: cluster.name, ...scope, user: name } }],
    clusters: [cluster],
    users: [{ name, user }],
  };
}

/**
 * The same kubeconfig with every cluster's server replaced, for example by a forward on the loopback.
 * @param server https://host:port
 * @param alternatives the same API elsewhere, for clients that can choose
 * @throws CastleError kubernetes/kubeconfig
 */
export function withServer(kubeconfig: Secret, server: string, alternatives: readonly string[] = []): Secret {
  const document = parseDocument(kubeconfig.reveal());
  const clusters: unknown = document.toJS()?.clusters;
  if (!Array.isArray(clusters) || clusters.length === 0) {
    throw new CastleError("kubernetes/kubeconfig", { message: "The kubeconfig has no cluster" });
  }
  const extensions = [{ name: ALTERNATIVES_EXTENSION, extension: { servers: alternatives } }];
  for (const index of clusters.keys()) {
    document.setIn(["clusters", index, "cluster", "server"], server);
    if (alternatives.length > 0) document.setIn(["clusters", index, "cluster", "extensions"], extensions);
  }
  return new Secret(document.toString());
}
