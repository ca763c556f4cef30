import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { stringify } from "yaml";
import { APPS } from "../../../src/manifests/platform/app-names.ts";
import { sopsFile } from "../../fixtures/sops-file.ts";

export const PASSWORD = "not-for-the-terminal";
export const CHART_FOLDER = "charts/failing";

export interface FailingApp {
  /** Objects, or the text of a file. */
  readonly manifests: readonly ({ readonly kind: string; readonly metadata: object } | string)[];
  /** Matches RULE: MESSAGE → FIX of its only finding; undefined: it has none. */
  readonly finding?: RegExp;
}

const metadata = { name: "web" };
const IMAGE = "castle.local/placeholder:v1";

function deployment(container: object, pod: object = {}, replicas = 1) {
  const labels = { app: "web" };
  const spec = {
    terminationGracePeriodSeconds: 1,
    containers: [{ name: "web", image: IMAGE, ...container }],
    ...pod,
  };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata,
    spec: { replicas, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  };
}

const mount = { volumeMounts: [{ name: "data", mountPath: "/data" }] };
const configVolume = { volumes: [{ name: "data", configMap: { ...metadata, defaultMode: 0o755 } }] };

/** A Deployment that has the text in /data/file. */
function withFile(file: string, container: object) {
  return [
    { apiVersion: "v1", kind: "ConfigMap", metadata, data: { file } },
    deployment({ ...container, ...mount }, configVolume),
  ];
}

const secret = { apiVersion: "v1", kind: "Secret", metadata, stringData: { password: PASSWORD } };
const fromSecret = (key: string) => ({
  env: [{ name: "VALUE", valueFrom: { secretKeyRef: { ...metadata, key } } }],
});

function claim(spec: object) {
  const size = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } };
  return { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata, spec: { ...size, ...spec } };
}

function withClass(name: string, volumeBindingMode: string) {
  const storageClass = { metadata: { name }, provisioner: "example.com/absent", volumeBindingMode };
  return [
    { apiVersion: "storage.k8s.io/v1", kind: "StorageClass", ...storageClass },
    claim({ storageClassName: name }),
  ];
}

function release(spec: object, chart: object = {}) {
  const sourceRef = { kind: "GitRepository", name: APPS, namespace: "flux-system" };
  return {
    apiVersion: "helm.toolkit.fluxcd.io/v2",
    kind: "HelmRelease",
    metadata,
    spec: { interval: "10m", chart: { spec: { chart: CHART_FOLDER, sourceRef, ...chart } }, ...spec },
  };
}

export const chartFiles = {
  [`${CHART_FOLDER}/Chart.yaml`]: "apiVersion: v2\nname: failing\nversion: 1.0.0\n",
  [`${CHART_FOLDER}/templates/web.yaml`]: stringify(
    deployment({
      image: "{{ required `image is required` .Values.image }}",
      readinessProbe: { tcpSocket: { port: 1 } },
    }),
  ),
};

async function encryptForOtherKey(): Promise<string> {
  const recipient = await identityToRecipient(await generateX25519Identity());
  return sopsFile(
    { ...metadata, namespace: "default", stringData: secret.stringData },
    recipient,
    new Date(),
  );
}

const pull = (image: string) => [deployment({ image })];

/** By name. The images are those of `Upstreams`. */
export async function listFailingApps(): Promise<Readonly<Record<string, FailingApp>>> {
  return {
    tag: {
      manifests: [deployment({ image: "registry.example.com/foreign:9.9.9" }, {}, 2)],
      finding: /^image-pull: .*no such name or tag.*castle lab load/,
    },
    login: {
      manifests: pull("registry.example.com/private/failing:1.0.0"),
      finding: /^image-pull: .*login.*imagePullSecrets/,
    },
    architecture: {
      manifests: pull("registry.example.com/foreign:1.0.0"),
      finding: /^image-pull: .*node's architecture/,
    },
    limit: {
      manifests: pull("registry.example.com/limited/failing:1.0.0"),
      finding: /^image-pull: .*rate limit/,
    },
    format: {
      manifests: withFile("no program", { command: ["/data/file"] }),
      finding: /^crash-loop: .*exec format error/,
    },
    crash: {
      manifests: [secret, deployment({ args: ["-c", "/$(VALUE)"], ...fromSecret("password") })],
      finding: /^crash-loop: container web keeps exiting with code 1/,
    },
    init: {
      manifests: [deployment({}, { initContainers: [{ name: "setup", image: IMAGE, args: ["-x"] }] })],
      finding: /^crash-loop: init container setup keeps exiting with code 1/,
    },
    memory: {
      // nginx allocates all connections when it starts.
      manifests: withFile("master_process off; pid /dev/shm/pid; events { worker_connections 500000; }", {
        args: ["-c", "/data/file"],
        resources: { limits: { memory: "32Mi" } },
      }),
      finding: /^out-of-memory: .*limit of 32Mi/,
    },
    secret: {
      manifests: [deployment({ envFrom: [{ secretRef: metadata }] })],
      finding: /^missing-config: Secret \S+ does not exist/,
    },
    key: {
      manifests: [secret, deployment(fromSecret("user"))],
      finding: /^missing-config: Secret \S+ has no key user/,
    },
    volume: {
      manifests: [deployment(mount, configVolume)],
      finding: /^missing-config: ConfigMap \S+ does not exist/,
    },
    security: {
      manifests: [deployment({ securityContext: { capabilities: { add: ["NET_ADMIN"] } } })],
      finding: /^pod-security: .*baseline/,
    },
    claim: {
      manifests: [
        claim({}),
        deployment(mount, { volumes: [{ name: "data", persistentVolumeClaim: { claimName: "web" } }] }),
      ],
      finding: /^unbound-claim: .*has no default/,
    },
    class: {
      manifests: [claim({ storageClassName: "absent" })],
      finding: /^unbound-claim: .*absent does not exist/,
    },
    provisioner: {
      manifests: withClass("failing-now", "Immediate"),
      finding: /^unbound-claim: .*example.com\/absent has not/,
    },
    consumer: { manifests: withClass("failing-later", "WaitForFirstConsumer") },
    source: {
      manifests: [release({}, { sourceRef: { kind: "HelmRepository", name: "absent" } })],
      finding: /^helm-release: .*→ add the source/,
    },
    chart: {
      manifests: [release({}, { chart: "absent" })],
      finding: /^helm-release: .*→ correct the chart's name/,
    },
    values: { manifests: [release({})], finding: /^helm-release: .*image is required.*→ correct the values/ },
    timeout: {
      manifests: [release({ timeout: "10s", values: { image: IMAGE } })],
      finding: /^helm-release: .*→ check the readiness probes/,
    },
    layers: {
      manifests: [release({ timeout: "10s", values: { image: "Invalid:1.0.0" } })],
      finding: /^image-pull: .*not valid/,
    },
    dependency: {
      manifests: [release({ dependsOn: [{ name: "absent" }] })],
      finding: /^helm-release: .*→ add the dependency/,
    },
    sops: { manifests: [await encryptForOtherKey()], finding: /^flux: .*→ .*SOPS key/ },
    namespace: {
      manifests: [stringify({ ...secret, metadata: { ...metadata, namespace: "absent" } })],
      finding: /^flux: .*→ add a manifest for that Namespace/,
    },
  };
}
