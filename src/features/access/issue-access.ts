import { X509Certificate } from "node:crypto";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import {
  bindRole,
  isAllowed,
  type KubernetesRole,
  nameGroup,
} from "../../clients/kubernetes/access-roles.ts";
import { withApi } from "../../clients/kubernetes/api.ts";
import { withClientCertificate } from "../../clients/kubernetes/kubeconfig.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { assertNoCaRotation, readCaRotation } from "../../cluster/infrastructure/ca-rotation.ts";
import { localKubeconfig, localTalosconfig } from "../../cluster/infrastructure/client-config.ts";
import { withNode } from "../rotate/ca/nodes.ts";
import { requireSecret } from "../../clients/secrets/require-secret.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { poll } from "../../support/poll.ts";
import { Secret } from "../../support/secret.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { Authority } from "../../formats/secrets/ca-rotation.ts";
import { AUTHORITY_TITLES, readAuthority } from "../../clients/talos/authorities.ts";
import { issueCredentials } from "../../clients/talos/client-certificate.ts";
import { getVersion } from "../../clients/talos/machine.ts";
import { type Credentials, replaceCredentials } from "../../clients/talos/talosconfig.ts";

export type AccessRequest = {
  readonly user: string;
  /** Milliseconds. */
  readonly ttl: number;
  readonly lan: boolean;
} & (
  | { readonly file: "kubeconfig"; readonly role: KubernetesRole }
  | { readonly file: "talosconfig"; readonly role: "reader" | "operator" | "admin" }
);

/**
 * Finds the CA that would sign a credential, and when that would expire. Changes nothing.
 * @throws CastleError lifecycle/not-raised, lifecycle/unfinished, command/usage
 */
export async function planAccess(
  run: Pick<CastleRun, "castle" | "store" | "now">,
  { file, ttl }: AccessRequest,
): Promise<{ readonly authority: Authority; readonly expires: Date }> {
  const name = file === "kubeconfig" ? "kubernetes" : "talos";
  const authority = readAuthority(await requireSecret(run, "talos-secrets"), name);
  if ((await readCaRotation(run))?.name === name) await assertNoCaRotation(run);
  // Certificates count in seconds.
  const expires = new Date(Math.floor((run.now().getTime() + ttl) / 1000) * 1000);
  const end = new Date(new X509Certificate(authority.certificate).validTo);
  if (expires <= end) return { authority, expires };
  throw new CastleError("command/usage", {
    message: `The credential would outlive the ${AUTHORITY_TITLES[name]} CA, which expires on ${end.toISOString()}`,
    hint: `use a shorter --ttl, or first run castle rotate ${name}-ca`,
  });
}

/** Issues a credential for someone else, tries it on the cluster, and writes it to a new file in the cluster's home. */
export async function issueAccess(
  run: CastleRun,
  request: AccessRequest,
): Promise<{ readonly path: string; readonly content: Secret; readonly expires: Date }> {
  const { file, user, role, lan } = request;
  const { authority, expires } = await planAccess(run, request);
  const group = request.file === "kubeconfig" ? nameGroup(request.role) : `os:${role}`;
  const credentials = await issueCredentials(authority, { user, group, now: run.now(), expires });
  const admin = await requireSecret(run, file);
  const onLan =
    file === "kubeconfig"
      ? withClientCertificate(admin, user, credentials)
      : replaceCredentials(admin, credentials);
  const local = await (file === "kubeconfig"
    ? localKubeconfig(run, onLan)
    : localTalosconfig(run.castle, run.infrastructure, onLan));
  await (request.file === "kubeconfig" ? grantRole(run, request.role, local) : tryTalos(run, credentials));
  const folder = run.home.issued;
  const path = join(folder, `${user}-${role}-${expires.toISOString().replaceAll(/[-:]|\.\d+/g, "")}.${file}`);
  const content = lan ? onLan : local;
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await writeFileAtomic(path, content.reveal());
  return { path, content, expires };
}

async function tryTalos(run: CastleRun, credentials: Credentials): Promise<void> {
  const { castle, signal } = run;
  const calls = controlPlanes(castle).map((node) =>
    withNode(run, node, credentials, (client) => getVersion(client, { signal })),
  );
  await Promise.any(calls).catch(() => Promise.all(calls));
}

/** Milliseconds for the API server to learn of a new binding. */
const BINDING_TIMEOUT_MS = 10_000;

const FORBIDDEN_TO_READERS = [
  { verb: "get", resource: "secrets" },
  { verb: "list", resource: "secrets" },
  { verb: "create", resource: "pods" },
  { verb: "patch", resource: "configmaps" },
];

/** @throws CastleError kubernetes/role-too-wide, kubernetes/… */
async function grantRole(run: CastleRun, role: KubernetesRole, kubeconfig: Secret): Promise<void> {
  const { signal } = run;
  const admin = await localKubeconfig(run, await requireSecret(run, "kubeconfig"));
  await withApi(admin, (api) => bindRole(api, role, signal));
  await withApi(kubeconfig, async (api) => {
    const mayList = (resource: string) => isAllowed(api, { verb: "list", resource }, signal);
    await poll(async () => ((await mayList("pods")) && (await mayList("nodes"))) || undefined, {
      interval: 200,
      timeout: BINDING_TIMEOUT_MS,
      signal,
      onTimeout: () =>
        new CastleError("kubernetes/refused", {
          message: `The API server does not let the group ${nameGroup(role)} list pods and nodes`,
          hint: "check that the patches in castle.yaml leave RBAC among its authorizers",
        }),
    });
    for (const action of role === "reader" ? FORBIDDEN_TO_READERS : []) {
      if (!(await isAllowed(api, action, signal))) continue;
      throw new CastleError("kubernetes/role-too-wide", {
        message: `No kubeconfig was issued, because this cluster would let the reader ${action.verb} ${action.resource}`,
        hint: "try another --user; otherwise look for a ClusterRole that extends view: castle kubectl -- get clusterroles -l rbac.authorization.k8s.io/aggregate-to-view",
      });
    }
  });
}
