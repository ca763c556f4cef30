import { findWaitCause } from "../../../clients/kubernetes/container-state.ts";
import { SETTLE_MS, measureAge } from "../age.ts";
import type { FindingBody, Rule, DoctorInput } from "../rule.ts";
import {
  type DownloadError,
  ENABLE_INTERNET,
  classifyDownloadError,
  getLabInternet,
} from "../download-errors.ts";
import {
  type LiveContainer,
  type LivePod,
  listLiveContainers,
} from "../../../manifests/read/objects/live-pods.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";
import { findRegistry } from "../../../clients/registry/image-name.ts";

type PullError = DownloadError | "invalid" | "never" | "other";

interface Explanation {
  readonly why: string;
  readonly fix: string;
  /** It affects every image of the registry. */
  readonly isRegistryWide?: true;
  /** The kubelet's next attempt may succeed. */
  readonly mayPass?: true;
}

const LOAD = "load the image with castle lab load FILE";
export const ARCHITECTURE_FIX =
  "use an image that is built for the node's architecture (docker build --platform)";

const EXPLANATIONS: Readonly<Record<PullError, Explanation>> = {
  "not-found": {
    why: "the registry has no such name or tag",
    fix: "correct the name or tag, or push the image",
  },
  invalid: {
    why: "its name is not valid",
    fix: "write it as REGISTRY/NAME:TAG, with the name in lower case",
  },
  never: { why: "imagePullPolicy is Never", fix: "set imagePullPolicy to IfNotPresent" },
  login: {
    // Docker Hub and others respond the same way for private and missing repositories.
    why: "the registry requires a valid login, or the repository does not exist",
    fix: "check the name; for a private image, list a Secret of type kubernetes.io/dockerconfigjson in imagePullSecrets",
  },
  architecture: { why: "it is not built for the node's architecture", fix: ARCHITECTURE_FIX },
  "rate-limit": {
    why: "the registry's rate limit is reached",
    fix: "wait, log in with imagePullSecrets, or use a mirror",
    isRegistryWide: true,
    mayPass: true,
  },
  tls: {
    why: "the registry has no certificate that the node trusts",
    fix: "configure the registry's CA certificate or http:// endpoint on the nodes (on Talos: machine.registries)",
    isRegistryWide: true,
  },
  unreachable: {
    why: "the registry is unreachable",
    fix: "check the registry's host name, and your DNS, proxy and firewall",
    isRegistryWide: true,
    mayPass: true,
  },
  other: {
    why: "the container runtime reports an error",
    fix: "check the image and its registry",
    mayPass: true,
  },
};

/** Reasons for which the kubelet does not attempt a pull. */
const REFUSALS: Readonly<Record<string, PullError>> = {
  InvalidImageName: "invalid",
  ErrImageNeverPull: "never",
};

export const imagePull: Rule = {
  id: "image-pull",
  title: "A node cannot pull an image",
  requiredKinds: ["Pod"],
  diagnose: (input) =>
    listLiveContainers(input.manifests).flatMap(
      ({ pod, container }) => diagnosePull(input, pod, container) ?? [],
    ),
};

function diagnosePull(input: DoctorInput, pod: LivePod, container: LiveContainer): FindingBody | undefined {
  const { image, title, state } = container;
  const reason = state.waiting?.reason ?? "";
  if (findWaitCause(container) !== "pull" && REFUSALS[reason] === undefined) return undefined;
  const words = findPullMessage(pod, container);
  // The kubelet's own limit, when many pods start at once.
  if (words.includes("pull QPS exceeded")) return undefined;
  const error = REFUSALS[reason] ?? classifyDownloadError(words) ?? "other";
  const { why, isRegistryWide, mayPass } = EXPLANATIONS[error];
  if (mayPass && measureAge(input, pod.created) < SETTLE_MS) return undefined;
  const missingLogin = pod.warnings.find((one) => one.reason === "FailedToRetrieveImagePullSecret");
  return {
    severity: "critical",
    object: objectName(pod.workload),
    cause: `${error} ${isRegistryWide ? findRegistry(image) : image}`,
    message: `image ${image} cannot be pulled: ${why}`,
    evidence: [
      `${objectName(pod.manifest)} on ${pod.node}, ${title}: ${words}`,
      ...(error === "login" && missingLogin ? [missingLogin.message] : []),
    ],
    fix: suggestFix(input, error),
    command: editCommand(input, pod.workload),
  };
}

/** Between two attempts, an older kubelet has the error only in an event. */
function findPullMessage({ warnings }: LivePod, { image, state }: LiveContainer): string {
  const status = state.waiting?.message ?? "";
  const backOff = `Back-off pulling image "${image}"`;
  if (status !== backOff) return status.replace(`${backOff}: ErrImagePull: `, "");
  return (
    warnings.find(({ message }) => message.startsWith(`Failed to pull image "${image}"`))?.message ?? status
  );
}

function suggestFix(input: DoctorInput, error: PullError): string {
  const { fix } = EXPLANATIONS[error];
  const internet = getLabInternet(input);
  if (internet === undefined || ["architecture", "invalid", "never"].includes(error)) return fix;
  return internet === false
    ? `this lab has no internet access: ${LOAD}, or ${ENABLE_INTERNET}`
    : `${fix}; or ${LOAD}`;
}
