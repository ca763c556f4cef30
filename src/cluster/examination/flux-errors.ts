import type { DoctorInput } from "./rule.ts";
import { POD_SECURITY_FIX } from "./rules/pod-security.ts";
import {
  type DownloadError,
  ENABLE_INTERNET,
  classifyDownloadError,
  getLabInternet,
} from "./download-errors.ts";

/** Flux or Helm has applied the objects, and they did not become ready. */
export const UNHEALTHY =
  /health check failed|timeout waiting for|timed out waiting for|stalled resources|not ready\. status:|with chart \S+ (?:client rate limiter|context (?:deadline exceeded|canceled))/;
export const MISSING_SOURCE =
  /source\.toolkit\.fluxcd\.io "\S+" not found|source \S+ not found(?<!artifact not found)/i;
export const MISSING_DEPENDENCY = /^DependencyNotReady: .*not found/;

/** Fixes for messages from Flux, Helm and the API server. The first match wins. */
const FIXES: readonly (readonly [RegExp, string])[] = [
  [MISSING_SOURCE, "add the source, or correct kind, name and namespace in the reference to it"],
  [MISSING_DEPENDENCY, "add the dependency, or correct dependsOn"],
  [
    /no chart name found|invalid chart reference: stat |unable to locate any tags/,
    "correct the chart's name or path",
  ],
  [
    /chart with version matching|no chart version found|locate a version matching|no match found for semver/,
    "choose a version that the repository has",
  ],
  [/^ValuesError/, "create the Secret or ConfigMap in the HelmRelease's namespace, or correct valuesFrom"],
  [
    /values don't meet|(?:execution|parse) error (?:at|in|on)|executing ".*" at </,
    "correct the values: the chart cannot be rendered with them",
  ],
  [/chart requires kubeVersion/, "choose a chart version that supports this Kubernetes version"],
  [
    /cannot be imported into the current release/,
    "rename the object; removing it from its other owner deletes it, with any data in it",
  ],
  [/is SOPS encrypted/, "set spec.decryption, with provider sops and the Secret that holds the key"],
  [
    /decryption failed|error decrypting|sops data key|decryption Secret|secrets? "\S*sops\S*" not found/i,
    "add the file's SOPS key to the Secret in spec.decryption; with castle: CASTLE_SOPS_AGE_KEY=FILE castle up",
  ],
  [/namespaces "\S+" not found/, "add a manifest for that Namespace"],
  [/namespace not specified/, "set metadata.namespace in the manifest"],
  [
    /no matches for kind "HelmRelease" in version "\S+\/v2"/,
    "install helm-controller; if castle manages the cluster, run castle up",
  ],
  [
    /no matches for kind/,
    "correct apiVersion and kind, or install their CustomResourceDefinition from another folder",
  ],
  [/failed calling webhook/, "repair the pods behind that webhook"],
  [/violates PodSecurity/, POD_SECURITY_FIX],
  [
    /is immutable|updates to statefulset spec/,
    "undo the change: this field cannot change while the object exists",
  ],
  [/kustomization path not found/, "push that folder, or correct spec.path"],
  [/^BuildFailed|dry-run failed/, "correct the manifest and push; castle doctor FOLDER checks a checkout"],
  [
    UNHEALTHY,
    "check the readiness probes and logs of its pods; increase spec.timeout if they are just slow to start. Changing spec triggers a retry",
  ],
  [/secrets? "\S+" not found/i, "create that Secret, or correct the reference to it"],
];

const DOWNLOAD_FIXES: Readonly<Partial<Record<DownloadError, string>>> = {
  "rate-limit": "wait, or add credentials to the source with spec.secretRef",
  tls: "add the server's CA certificate to the source's Secret as ca.crt, or correct its URL",
  login: "check the source's URL; if it is private, add valid credentials with spec.secretRef",
  unreachable: "check the source's URL, and your DNS, proxy and firewall",
  "not-found": "correct the source's URL, or the requested name and version",
};

/** @param isDownload the message is that of a source or a HelmChart */
export function suggestFluxFix(input: DoctorInput, message: string, isDownload: boolean): string | undefined {
  const fix = FIXES.find(([pattern]) => pattern.test(message))?.[1];
  const error = isDownload ? classifyDownloadError(message) : undefined;
  if (fix !== undefined || error === undefined) return fix;
  return error === "unreachable" && (getLabInternet(input) ?? true) !== true
    ? `check the source's URL; if it is outside the lab, ${ENABLE_INTERNET}`
    : DOWNLOAD_FIXES[error];
}
