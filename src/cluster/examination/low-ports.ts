import { Nodes } from "../../clients/kubernetes/model/core.ts";
import type { DoctorInput } from "./rule.ts";
import { selectObjects } from "../../manifests/read/objects/live-objects.ts";
import { isPortOpenInPods } from "./open-ports.ts";
import {
  type Container,
  type PodTemplate,
  isNonRoot,
  mayBindLowPorts,
} from "../../manifests/read/objects/pods.ts";

/** The first port that any user may listen on, by the kernel's own default. */
export const FIRST_FREE_PORT = 1024;
const SYSCTL = "net.ipv4.ip_unprivileged_port_start";

/** Why a non-root container cannot bind a port; undefined if it can. */
export function explainRefusedPort(
  input: DoctorInput,
  pod: PodTemplate,
  container: Container,
  port: number,
): string | undefined {
  if (port >= FIRST_FREE_PORT || !isNonRoot(pod, container) || mayBindLowPorts(container)) return undefined;
  const reason = explainPort(input, pod, port);
  return reason === undefined || isPortOpenInPods(input, pod, port) ? undefined : reason;
}

function explainPort(input: DoctorInput, { spec }: PodTemplate, port: number): string | undefined {
  if (spec.hostNetwork) return "hostNetwork: the node allows only root to bind ports below 1024";
  const sysctl = spec.securityContext?.sysctls.find(({ name }) => name === SYSCTL);
  if (sysctl !== undefined)
    return Number(sysctl.value) > port ? `sysctl ${SYSCTL} ${sysctl.value}` : undefined;
  const runtime = findStrictRuntime(input);
  return runtime === undefined ? undefined : `${runtime} allows only root to bind ports below 1024`;
}

/**
 * Finds a container runtime that restricts low ports in pods. containerd 2, k3s and Docker do not, and one of them is
 * assumed when checking files.
 */
function findStrictRuntime({ manifests }: DoctorInput): string | undefined {
  return selectObjects(manifests, Nodes)
    .map(({ status }) => status.nodeInfo)
    .filter(({ kubeletVersion }) => !/\+(k3s|rke2)/.test(kubeletVersion))
    .find(({ containerRuntimeVersion }) => /^(containerd:\/\/1\.|cri-o:)/.test(containerRuntimeVersion))
    ?.containerRuntimeVersion;
}
