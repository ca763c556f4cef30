import {
  isTrue,
  selectMap,
  selectString,
  selectStrings,
  selectValues,
} from "../../../manifests/read/objects/fields.ts";
import { isVariable } from "../../../manifests/read/objects/variables.ts";

export interface Policy {
  readonly level: "baseline" | "restricted";
  /** The Kubernetes minor version that the policy is pinned to, or Infinity. */
  readonly minor: number;
}

/** A field, its allowed values, and the minor version that added the check. An unset field is allowed. */
type Control = readonly [path: string, allowed: RegExp, since?: number];

const FALSE = /^false$/;
const UNSET = /^$/;
const PROFILES = /^(?:RuntimeDefault|Localhost)$/;
const HANDLERS = [
  "livenessProbe",
  "readinessProbe",
  "startupProbe",
  "lifecycle.postStart",
  "lifecycle.preStop",
];
const VOLUME_FIELDS =
  /^(?:name|configMap|csi|downwardAPI|emptyDir|ephemeral|image|persistentVolumeClaim|projected|secret)$/;

/** Paths are relative to the pod spec or to a container. The allowed values are those of the latest policy version. */
const BASELINE: readonly Control[] = [
  ["hostNetwork", FALSE],
  ["hostPID", FALSE],
  ["hostIPC", FALSE],
  ["ports.hostPort", /^0$/],
  ["securityContext.privileged", FALSE],
  ["securityContext.windowsOptions.hostProcess", FALSE],
  [
    "securityContext.capabilities.add",
    /^(?:AUDIT_WRITE|CHOWN|DAC_OVERRIDE|FOWNER|FSETID|KILL|MKNOD|NET_BIND_SERVICE|SET(?:FCAP|GID|PCAP|UID)|SYS_CHROOT)$/,
  ],
  ["securityContext.appArmorProfile.type", PROFILES],
  ["securityContext.seccompProfile.type", PROFILES, 19],
  ["securityContext.seLinuxOptions.type", /^(?:container_(?:init_|kvm_|engine_)?t)?$/],
  ["securityContext.seLinuxOptions.user", UNSET],
  ["securityContext.seLinuxOptions.role", UNSET],
  [
    "securityContext.sysctls.name",
    /^(?:kernel\.shm_rmid_forced|net\.ipv4\.(?:ping_group_range|ip_(?:local_port_range|local_reserved_ports|unprivileged_port_start)|tcp_(?:syncookies|keepalive_(?:time|intvl|probes)|fin_timeout|[rw]mem|slow_start_after_idle|notsent_lowat)))$/,
  ],
  ...HANDLERS.flatMap((handler) =>
    ["httpGet", "tcpSocket"].map((action): Control => [`${handler}.${action}.host`, UNSET, 34]),
  ),
];

/** The violations of a Pod Security Standard in a pod or pod template. */
export function findViolations(pod: unknown, policy: Policy): readonly string[] {
  const spec = selectMap(pod, "spec");
  const isRestricted = policy.level === "restricted";
  const containers = [...selectValues(spec, "initContainers"), ...selectValues(spec, "containers")];
  const controls = listControls(spec, policy);
  const findForbidden = (scope: unknown) =>
    controls.flatMap(([path, allowed]) =>
      selectValues(scope, path)
        .map(String)
        .filter((value) => !allowed.test(value) && !isVariable(value))
        .map((value) => `${path}=${value} is not allowed`),
    );
  const violations = [
    ...findForbidden(spec),
    ...Object.entries(selectMap(pod, "metadata.annotations"))
      .filter(([key, value]) => key.startsWith("container.apparmor.security.beta.") && value === "unconfined")
      .map(([key]) => `annotation ${key}=unconfined is not allowed`),
    ...selectValues(spec, "volumes").flatMap((volume) =>
      Object.entries(volume ?? {})
        .filter(
          ([type, source]) =>
            source !== null && (isRestricted ? !VOLUME_FIELDS.test(type) : type === "hostPath"),
        )
        .map(([type]) => `volume ${selectString(volume, "name")}: type ${type} is not allowed`),
    ),
    ...containers.flatMap((container) =>
      [...findForbidden(container), ...(isRestricted ? findMissing(spec, container, policy) : [])].map(
        (violation) => `container ${selectString(container, "name")}: ${violation}`,
      ),
    ),
  ];
  return [...new Set(violations)];
}

function listControls(spec: unknown, { level, minor }: Policy): readonly Control[] {
  const controls = [...BASELINE];
  if (level === "restricted" || !hasUserNamespace(spec))
    controls.push(["securityContext.procMount", /^Default$/]);
  if (level === "restricted") {
    controls.push(
      ["securityContext.capabilities.add", /^NET_BIND_SERVICE$/, 22],
      ["securityContext.allowPrivilegeEscalation", FALSE, 8],
    );
    if (!hasUserNamespace(spec))
      controls.push(["securityContext.runAsNonRoot", /^true$/], ["securityContext.runAsUser", /^(?!0$)/, 23]);
  }
  return controls.filter(([, , since = 0]) => since <= minor);
}

/** Fields that the restricted level requires. */
function findMissing(spec: unknown, container: unknown, { minor }: Policy): readonly string[] {
  const isUnset = (path: string) => selectValues([container, spec], `securityContext.${path}`).length === 0;
  const applies = (since: number) => minor >= since && selectString(spec, "os.name") !== "windows";
  const dropsAll = selectStrings(container, "securityContext.capabilities.drop").some(
    (name) => name === "ALL" || isVariable(name),
  );
  return [
    !hasUserNamespace(spec) && isUnset("runAsNonRoot") && "runAsNonRoot must be true",
    applies(8) && isUnset("allowPrivilegeEscalation") && "allowPrivilegeEscalation must be false",
    applies(19) &&
      isUnset("seccompProfile.type") &&
      "seccompProfile.type must be RuntimeDefault or Localhost",
    applies(22) && !dropsAll && "capabilities.drop must include ALL",
  ].flatMap((text) => (text === false ? [] : `securityContext.${text}`));
}

function hasUserNamespace(spec: unknown): boolean {
  return selectValues(spec, "hostUsers").length > 0 && !isTrue(spec, "hostUsers");
}
