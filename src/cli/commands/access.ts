import { defineCommand } from "../define-command.ts";
import { clusterFlags, dryRunFlag, parsedFlag, switchFlag } from "../flags.ts";

const UNITS_MS = { m: 60_000, h: 3_600_000, d: 86_400_000 };

/** @returns milliseconds */
function parseTtl(text: string): number {
  const [, days = 0, hours = 0, minutes = 0] = /^(?:(\d+)d)?(?:(\d+)h)?(?:(\d+)m)?$/.exec(text) ?? [];
  const ttl = Number(days) * UNITS_MS.d + Number(hours) * UNITS_MS.h + Number(minutes) * UNITS_MS.m;
  if (ttl > 0 && ttl <= 365 * UNITS_MS.d) return ttl;
  throw new SyntaxError("specify a lifetime from 1m to 365d, such as 30m, 12h or 7d");
}

/** Without a colon, a name cannot be one of Kubernetes' own, which start with system:. */
function parseUser(text: string): string {
  if (/^[a-z\d][\w.@-]{0,63}$/i.test(text)) return text;
  throw new SyntaxError(
    "specify a name of at most 64 letters, digits and . _ @ -, starting with a letter or digit",
  );
}

function defineFlags<const Role extends string>(values: readonly Role[]) {
  return {
    ...clusterFlags,
    lan: switchFlag("Use the addresses on the cluster's own network"),
    role: { kind: "enum", values, brief: "Issue a new credential with this role", optional: true },
    ttl: parsedFlag("DURATION", "With --role: its lifetime, from 1m to 365d (default: 12h)", parseTtl),
    user: parsedFlag("NAME", "With --role: the name in its certificate (default: the role)", parseUser),
    ...dryRunFlag,
  } as const;
}

export const kubeconfigCommand = defineCommand({
  brief: "Print the administrator's kubeconfig, or issue one for someone else",
  fullDescription:
    "Prints the administrator's kubeconfig, with full access to the cluster: castle kubeconfig > ~/.kube/config. For a lab it contains a forwarded port on 127.0.0.1; with --lan it contains the VIP. With --role it issues a kubeconfig for someone else, which expires: a reader can neither write nor read Secrets.",
  flags: defineFlags(["reader", "admin"]),
  loader: async () => (await import("./access.run.ts")).printKubeconfig,
});

export const talosconfigCommand = defineCommand({
  brief: "Print the administrator's talosconfig, or issue one for someone else",
  fullDescription:
    "Prints the administrator's talosconfig, with full access to every node. For a lab it contains forwarded ports on 127.0.0.1; with --lan it contains the nodes' own addresses. With --role it issues a talosconfig for someone else, which expires and has the Talos role os:reader, os:operator or os:admin. Even a reader can read the cluster's join token and the Secrets in inline manifests, so prefer castle kubeconfig --role reader.",
  flags: defineFlags(["reader", "operator", "admin"]),
  loader: async () => (await import("./access.run.ts")).printTalosconfig,
});
