import { z } from "zod";
import type { Rule, FindingBody } from "../rule.ts";
import { collectHelmValues } from "../helm-values.ts";
import { explainRefusedPort, FIRST_FREE_PORT } from "../low-ports.ts";
import { Security, mayBindLowPorts, podTemplates } from "../../../manifests/read/objects/pods.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";

const WEB_PORTS: ReadonlySet<number> = new Set([80, 443]);

/**
 * Traefik chart values: `port` is inside the pod, and `exposedPort` is on the Service. The pod is non-root by default.
 */
const Values = z.object({
  hostNetwork: z.boolean().default(false),
  securityContext: Security,
  podSecurityContext: Security,
  ports: z.record(
    z.string(),
    z.looseObject({ port: z.number().optional(), exposedPort: z.number().optional() }),
  ),
});

export const entryPointPort: Rule = {
  id: "entry-point-port",
  title: "A Traefik entry point cannot bind a port below 1024, or port and exposedPort are swapped",
  requiredKinds: ["Deployment", "DaemonSet", "StatefulSet"],
  diagnose: (input) => [
    ...podTemplates(input.manifests).flatMap((pod) =>
      pod.spec.containers.flatMap((container) =>
        container.args.flatMap((argument): FindingBody | [] => {
          const found = /^--entry[pP]oints\.([^.]+)\.address=[^:]*:(\d+)/.exec(argument);
          const port = Number(found?.[2]);
          const reason = found === null ? undefined : explainRefusedPort(input, pod, container, port);
          if (reason === undefined) return [];
          const evidence = [`${pod.manifest.origin}: ${argument}`, reason];
          const { kind, namespace, name } = pod.manifest;
          const finding = lowPortFinding(`${kind} ${namespace}/${name}`, found?.[1] ?? "", port, evidence);
          return { ...finding, command: editCommand(input, pod.manifest) };
        }),
      ),
    ),
    ...collectHelmValues(input).flatMap(({ values, origin, command }) =>
      checkValues(values, origin).map((found) => ({ ...found, command })),
    ),
  ],
};

function checkValues(values: unknown, origin: string): FindingBody[] {
  const read = Values.safeParse(values).data;
  if (read === undefined) return [];
  const { ports, hostNetwork, securityContext, podSecurityContext } = read;
  const isRoot = (securityContext?.runAsUser ?? podSecurityContext?.runAsUser) === 0;
  const mayListen = !hostNetwork || isRoot || mayBindLowPorts({ securityContext });
  return Object.entries(ports).flatMap(([name, { port, exposedPort }]): FindingBody[] => {
    if (port === undefined) return [];
    const object = `Helm values, ports.${name}`;
    if (exposedPort !== undefined && WEB_PORTS.has(port) && exposedPort >= FIRST_FREE_PORT) {
      return [
        {
          severity: "critical",
          object,
          message: `port and exposedPort are swapped: port ${port} is inside the pod, and exposedPort ${exposedPort} is outside`,
          evidence: [`${origin}: ports.${name}.port ${port}, ports.${name}.exposedPort ${exposedPort}`],
          fix: `ports.${name}: {port: ${exposedPort}, exposedPort: ${port}}`,
        },
      ];
    }
    if (port >= FIRST_FREE_PORT || mayListen) return [];
    return [
      lowPortFinding(object, name, port, [
        `${origin}: ports.${name}.port ${port}`,
        `${origin}: hostNetwork true`,
      ]),
    ];
  });
}

function lowPortFinding(
  object: string,
  name: string,
  port: number,
  evidence: readonly string[],
): FindingBody {
  return {
    severity: "critical",
    object,
    message: `entry point ${name} cannot bind port ${port} in the pod, because Traefik does not run as root`,
    evidence,
    fix: `listen on ${port + 8000} in the pod (port) and expose ${port} (exposedPort, or the Service's port)`,
  };
}
