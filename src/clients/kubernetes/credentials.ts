import { z } from "zod";
import { omitUndefined, type Defined } from "../../spec/config-tree.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Secret } from "../../support/secret.ts";
import { ALTERNATIVES_EXTENSION } from "../../formats/kubernetes-keys.ts";
import { currentEntries } from "./kubeconfig.ts";

const entriesShape = z.object({
  cluster: z.object({
    server: z.url(),
    "certificate-authority-data": z.string().optional(),
    "tls-server-name": z.string().optional(),
    extensions: z.array(z.object({ name: z.string(), extension: z.unknown() })).optional(),
  }),
  user: z.object({
    "client-certificate-data": z.string().optional(),
    "client-key-data": z.string().optional(),
    token: z.string().optional(),
  }),
});

const alternativesShape = z.object({ servers: z.array(z.url()) });

/** The API address and the client and server credentials of a kubeconfig's current context. */
export interface ApiCredentials {
  readonly server: URL;
  /** Other addresses of the same API. */
  readonly alternatives: readonly URL[];
  readonly token: string | undefined;
  readonly tls: Defined<{
    readonly ca: Buffer | undefined;
    readonly cert: Buffer | undefined;
    readonly key: Buffer | undefined;
    readonly servername: string | undefined;
  }>;
}

/**
 * Reads credentials from a self-contained kubeconfig.
 * @throws CastleError kubernetes/kubeconfig
 */
export function readCredentials(kubeconfig: Secret): ApiCredentials {
  const found = entriesShape.safeParse(currentEntries(kubeconfig)).data;
  if (found === undefined) {
    throw new CastleError("kubernetes/kubeconfig", {
      message: "The kubeconfig has no current context with a cluster and a user",
      hint: "castle kubeconfig writes a fresh one",
    });
  }
  const { cluster, user } = found;
  const others = cluster.extensions?.find(({ name }) => name === ALTERNATIVES_EXTENSION)?.extension;
  return {
    server: new URL(cluster.server),
    alternatives: (alternativesShape.safeParse(others).data?.servers ?? []).map((server) => new URL(server)),
    token: user.token,
    tls: omitUndefined({
      ca: decodeBase64(cluster["certificate-authority-data"]),
      cert: decodeBase64(user["client-certificate-data"]),
      key: decodeBase64(user["client-key-data"]),
      servername: cluster["tls-server-name"],
    }),
  };
}

function decodeBase64(data: string | undefined): Buffer | undefined {
  return data === undefined ? undefined : Buffer.from(data, "base64");
}
