import { prepareAccessFile } from "../../cluster/context/access.ts";
import { openSecretStore } from "../../cluster/context/secret-store.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { type AccessRequest, issueAccess, planAccess } from "../../features/access/issue-access.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import type { Context } from "../context.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand, type Warning } from "../output.ts";

interface AccessFlags<Role> extends FileFlags, OutputFlags {
  readonly lan: boolean;
  readonly role?: Role;
  /** Milliseconds. */
  readonly ttl?: number;
  readonly user?: string;
  readonly dryRun: boolean;
}

const DEFAULT_TTL_MS = 12 * 3_600_000;
const KINDS = { kubeconfig: "Kubeconfig", talosconfig: "Talosconfig" } as const;

/** Talos does not mark its manifest resources as sensitive, so all roles that read resources can read them. */
const MANIFESTS_WARNING: Warning = {
  message:
    "This talosconfig can read the cluster's join token, and every Secret in its inline and extra manifests. The token stays valid after the talosconfig expires or the CA is rotated; only castle rebuild --new-cluster-secrets replaces it, and wipes all nodes",
  hint: "for someone who must not read Secrets, use castle kubeconfig --role reader",
};

export const printKubeconfig = createCommand(async (context, flags: AccessFlags<"reader" | "admin">) =>
  flags.role === undefined
    ? printAdmin(context, "kubeconfig", flags)
    : printIssued(context, flags, {
        file: "kubeconfig",
        role: flags.role,
        ...addDefaults(flags, flags.role),
      }),
);

export const printTalosconfig = createCommand(
  async (context, flags: AccessFlags<"reader" | "operator" | "admin">) =>
    flags.role === undefined
      ? printAdmin(context, "talosconfig", flags)
      : printIssued(context, flags, {
          file: "talosconfig",
          role: flags.role,
          ...addDefaults(flags, flags.role),
        }),
);

function addDefaults({ user, ttl = DEFAULT_TTL_MS, lan }: AccessFlags<string>, role: string) {
  return { user: user ?? role, ttl, lan };
}

async function printAdmin(context: Context, file: keyof typeof KINDS, flags: AccessFlags<string>) {
  const { lan, ttl, user } = flags;
  if (ttl !== undefined || user !== undefined) {
    throw new CastleError("command/usage", {
      message: `--ttl and --user need --role; without it, castle prints the administrator's ${file}`,
      hint: `castle ${file} --role reader --ttl 12h`,
    });
  }
  const { path, content } = await prepareAccessFile(await loadCastle(context, flags.file), file, { lan });
  return { kind: KINDS[file], data: { file: path, lan }, text: content.reveal() };
}

async function printIssued(context: Context, { file, dryRun }: AccessFlags<string>, request: AccessRequest) {
  const castleContext = await loadCastle(context, file);
  const { file: credential, role, user, lan } = request;
  const plan = async () => ({
    ...(await planAccess({ ...castleContext, store: openSecretStore(castleContext) }, request)),
    effects: [{ kind: "issue-credential" } as const],
  });
  const { plan: planned, result: issued } = await runChange(
    castleContext,
    { dryRun },
    {
      verb: credential,
      plan,
      planWithoutLab: plan,
      checksFirst: true,
      apply: (run) => issueAccess(run, request),
    },
  );
  const expires = (issued ?? planned).expires.toISOString();
  const castle = castleContext.castle.name;
  const warnings = credential === "talosconfig" && role !== "admin" ? [MANIFESTS_WARNING] : [];
  // Standard output is the credential itself.
  for (const warning of warnings) context.report({ type: "warning", ...warning });
  return {
    kind: "CredentialIssued" as const,
    data: {
      castle,
      credential,
      role,
      user,
      expires,
      lan,
      dryRun,
      warnings,
      ...(issued && { file: issued.path }),
    },
    text:
      issued?.content.reveal() ??
      `This would issue a ${credential} of cluster ${castle} for ${user}, with the role ${role}, until ${expires}`,
  };
}
