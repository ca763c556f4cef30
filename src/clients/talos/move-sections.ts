import type { MachinePatch } from "../../spec/castle.ts";
import { getAt, getMapping, isDeletion, isMapping, mergeTrees, omitAt } from "../../spec/config-tree.ts";
import { identifyDocument, POD_KEYS } from "../../spec/patch-translation.ts";
import { decodePem } from "./config-text.ts";

// Some fields exist only in the newer Talos documents, so `translatePatch` leaves them there. The v1alpha1 section that
// conflicts with such a document then moves into it.

/** The v1alpha1 document. What is not taken stays in it, so that Talos reports a setting that cannot move. */
class Source {
  rest: MachinePatch;

  constructor(document: MachinePatch) {
    this.rest = document;
  }

  take(path: string): unknown {
    const value = getAt(this.rest, path);
    this.rest = omitAt(this.rest, path);
    return value;
  }

  takeList(path: string): readonly unknown[] {
    return [this.take(path) ?? []].flat();
  }

  takeKeys(section: string, ...keys: readonly string[]): MachinePatch {
    return Object.fromEntries(keys.map((key) => [key, this.take(`${section}.${key}`)]));
  }
}

/** Returns the documents that replace the section. They are of the patch's kind unless they name another. */
type Move = (source: Source) => readonly MachinePatch[];

const MOVES: Readonly<Record<string, Move>> = {
  DiscoveryServiceConfig: (source) => {
    const discovery = source.take("cluster.discovery");
    const { disabled, endpoint = "https://discovery.talos.dev/" } = getMapping(
      discovery,
      "registries.service",
    );
    return getAt(discovery, "enabled") === true && disabled !== true ? [{ name: "default", endpoint }] : [];
  },
  KubeAggregatorCAConfig: (source) => [convertAuthority(source.take("cluster.aggregatorCA"))],
  KubeAPIServerCAConfig: (source) =>
    [source.take("cluster.ca"), ...source.takeList("cluster.acceptedCAs")].map(convertAuthority),
  KubeAPIServerConfig: moveApiServer,
  // Talos ignores this document if cluster.apiServer is set.
  KubeAuthenticationConfig: moveApiServer,
  KubeAuthorizerConfig: moveApiServer,
  KubeEtcdEncryptionConfig: (source) =>
    source.takeList("cluster.secretboxEncryptionSecret").map((secret) => {
      const providers = [{ secretbox: { keys: [{ name: "key2", secret }] } }];
      return { config: { resources: [{ resources: ["secrets"], providers }] } };
    }),
  KubeFlannelCNIConfig: moveNetwork,
  KubeNetworkConfig: moveNetwork,
  KubePrismConfig: (source) => [{ port: getAt(source.take("machine.features.kubePrism"), "port") }],
  KubeProxyConfig: (source) => [
    {
      ...source.takeKeys("cluster.proxy", "image", "mode", "extraArgs"),
      enabled: negate(source.take("cluster.proxy.disabled")),
    },
  ],
  KubeServiceAccountConfig: (source) => [
    {
      issuer: {
        privateKey: decodePem(source.take("cluster.serviceAccount.key")),
        issuerURL: getAt(source.rest, "cluster.controlPlane.endpoint"),
      },
    },
  ],
  KubeTalosAPIAccessConfig: (source) => {
    const access = source.take("machine.features.kubernetesTalosAPIAccess");
    return isMapping(access) && access["enabled"] === true ? [omitAt(access, "enabled")] : [];
  },
  ResolverConfig: (source) => [
    {
      nameservers: source.takeList("machine.network.nameservers").map((address) => ({ address })),
      searchDomains: {
        domains: source.take("machine.network.searchDomains"),
        disableDefault: source.take("machine.network.disableSearchDomain"),
      },
    },
  ],
  TimeSyncConfig: (source) => {
    const { disabled, bootTimeout, servers } = source.takeKeys(
      "machine.time",
      "disabled",
      "bootTimeout",
      "servers",
    );
    return [{ enabled: negate(disabled), bootTimeout, ntp: servers === undefined ? undefined : { servers } }];
  },
  UnattendedInstallConfig: (source) => {
    const { image, wipe, disk } = source.takeKeys("machine.install", "image", "wipe", "disk");
    const diskSelector = { match: `disk.dev_path == ${JSON.stringify(disk ?? "")}` };
    return [{ installer: { image }, provisioning: { wipe, diskSelector } }];
  },
};

/** Whether a v1alpha1 section has to move before this patch applies. */
export function needsMove(patch: unknown): patch is MachinePatch {
  return Object.hasOwn(MOVES, String(getAt(patch, "kind"))) && !isDeletion(patch);
}

/** The configuration that these patches can apply to: the rest of the v1alpha1 document, then the new documents. */
export function moveSections(
  v1alpha1: MachinePatch,
  patches: readonly MachinePatch[],
): readonly MachinePatch[] {
  const source = new Source(v1alpha1);
  const documents = new Map<string, MachinePatch>();
  for (const { kind } of patches) {
    const before = source.rest;
    const moved = MOVES[String(kind)]?.(source) ?? [];
    // The section has moved already, or there is none.
    if (source.rest === before) continue;
    for (const fields of moved) {
      const document = { apiVersion: "v1alpha1", kind, ...fields };
      const id = identifyDocument(document);
      documents.set(id, mergeTrees(documents.get(id) ?? {}, document));
    }
  }
  return [source.rest, ...documents.values()];
}

/** The new form has no implicit authorizers, and its probes need anonymous access to the health endpoints. */
function moveApiServer(source: Source): readonly MachinePatch[] {
  const section = "cluster.apiServer";
  const own = source.takeList(`${section}.authorizationConfig`).filter(isMapping);
  const implicit = ["Node", "RBAC"]
    .filter((type) => !own.some((authorizer) => authorizer["type"] === type))
    .map((type) => ({ name: type.toLowerCase(), type }));
  const conditions = ["/livez", "/readyz", "/healthz"].map((path) => ({ path }));
  source.take(`${section}.disablePodSecurityPolicy`);
  return [
    {
      kind: "KubeAPIServerConfig",
      ...source.takeKeys(section, ...POD_KEYS),
      certExtraSANs: source.take(`${section}.certSANs`),
      apiPort: source.take("cluster.controlPlane.localAPIServerPort"),
    },
    {
      kind: "KubeAuthenticationConfig",
      configuration: { anonymous: { enabled: true, conditions }, jwt: [] },
    },
    ...[...implicit, ...own].map((authorizer) => ({ kind: "KubeAuthorizerConfig", ...authorizer })),
    ...source
      .takeList(`${section}.admissionControl`)
      .filter(isMapping)
      .map((plugin) => ({ kind: "KubeAdmissionControlConfig", ...plugin })),
    ...source
      .takeList(`${section}.auditPolicy`)
      .map((configuration) => ({ kind: "KubeAuditPolicyConfig", configuration })),
  ];
}

/** Without cluster.network, flannel runs only if it has a document. */
function moveNetwork(source: Source): readonly MachinePatch[] {
  const section = "cluster.network";
  const network = {
    kind: "KubeNetworkConfig",
    ...source.takeKeys(section, "dnsDomain", "podSubnets", "serviceSubnets"),
  };
  const flannel = {
    kind: "KubeFlannelCNIConfig",
    backendType: "vxlan",
    backendPort: 4789,
    ...source.takeKeys(`${section}.cni.flannel`, "extraArgs", "kubeNetworkPoliciesEnabled"),
  };
  const cni = source.take(`${section}.cni.name`) ?? "flannel";
  return cni === "flannel" && getAt(source.rest, "machine.type") !== "worker"
    ? [network, flannel]
    : [network];
}

function convertAuthority(authority: unknown): MachinePatch {
  const [cert, key] = ["crt", "key"].map((field) => decodePem(getAt(authority, field)));
  return key === "" ? { acceptedCAs: [cert] } : { issuingCA: { cert, key } };
}

function negate(value: unknown): boolean | undefined {
  return typeof value === "boolean" ? !value : undefined;
}
