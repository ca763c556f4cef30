import { prepareAccessFile } from "../../cluster/secrets/access.ts";
import { loadCastle } from "../../cluster/config/spec-file.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { AccessRequest } from "../../features/access/issue-access.ts";
import type { Context } from "../context.ts";
import { createResult } from "../create-result.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";
import { runAccess } from "../../features/access/run-access.ts";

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

export const printKubeconfig = createCommand(async (context, flags: AccessFlags<"reader" | "admin">) =>
  flags.role === undefined
    ? printAdmin(context, "kubeconfig", flags)
    : printIssued(context, flags, { file: "kubeconfig", ...addDefaults(flags, flags.role) }),
);

export const printTalosconfig = createCommand(
  async (context, flags: AccessFlags<"reader" | "operator" | "admin">) =>
    flags.role === undefined
      ? printAdmin(context, "talosconfig", flags)
      : printIssued(context, flags, { file: "talosconfig", ...addDefaults(flags, flags.role) }),
);

function addDefaults<Role extends string>(
  { user, ttl = DEFAULT_TTL_MS, lan }: AccessFlags<Role>,
  role: Role,
) {
  return { role, user: user ?? role, ttl, lan };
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
  return createResult({ kind: KINDS[file], data: { file: path, lan }, text: content.reveal() });
}

async function printIssued(context: Context, { file, dryRun }: AccessFlags<string>, request: AccessRequest) {
  const castleContext = await loadCastle(context, file);
  const { file: credential, role, user, lan } = request;
  const { issued, expires, warnings } = await runAccess(castleContext, request, dryRun);
  const castle = castleContext.castle.name;
  return createResult({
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
  });
}
