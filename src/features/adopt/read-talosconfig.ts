import { createReadStream } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import { parseDocument } from "yaml";
import { CastleError } from "../../support/errors/castle-error.ts";
import { getAt, getMapping } from "../../spec/config-tree.ts";
import { decodeText } from "../../support/decode-text.ts";
import { Secret } from "../../support/secret.ts";
import { readCredentials, readTargets, type Credentials } from "../../clients/talos/talosconfig.ts";
import type { HostContext } from "../../cluster/context/context.ts";

const MAX_TALOSCONFIG_BYTES = 1024 ** 2;

export interface TalosconfigOptions {
  /** The file; by default, the one that talosctl uses. */
  readonly talosconfig?: string;
  readonly context?: string;
  /** The address of a control plane, instead of the endpoints in the file. */
  readonly node?: string;
}

export interface GivenTalosconfig {
  readonly credentials: Credentials;
  readonly endpoints: readonly string[];
}

/** Reads the user's own talosconfig. @throws CastleError command/usage */
export async function readTalosconfig(
  { cwd, env }: HostContext,
  options: TalosconfigOptions,
): Promise<GivenTalosconfig> {
  const file =
    options.talosconfig ?? env["TALOSCONFIG"] ?? join(env["HOME"] ?? homedir(), ".talos", "config");
  const refuse = (
    problem: string,
    hint = "pass the talosconfig that you use with talosctl: --talosconfig FILE",
  ) => new CastleError("command/usage", { message: `${file} ${problem}`, hint });
  const bytes = await buffer(createReadStream(resolve(cwd, file), { end: MAX_TALOSCONFIG_BYTES })).catch(
    ({ code }: NodeJS.ErrnoException) => {
      throw refuse(code === "ENOENT" ? "does not exist" : `cannot be read (${code})`);
    },
  );
  if (bytes.length > MAX_TALOSCONFIG_BYTES) throw refuse("is larger than 1 MiB");
  // The parser's messages would quote the keys.
  const document = parseDocument(decodeText(bytes));
  let tree: unknown;
  try {
    if (document.errors.length === 0) tree = document.toJS();
  } catch {
    throw refuse("has too many YAML aliases, or one without an anchor");
  }
  const contexts = getMapping(tree, "contexts");
  const names = Object.keys(contexts);
  if (names.length === 0 || Array.isArray(getAt(tree, "clusters"))) throw refuse("is not a talosconfig");
  const name = options.context ?? String(getAt(tree, "context"));
  if (!names.includes(name))
    throw refuse(`has no context ${name}`, `choose one with --context: ${names.join(", ")}`);
  if (typeof getAt(contexts[name], "key") !== "string")
    throw refuse(
      `has no client certificate in context ${name}`,
      "a cluster that Omni manages cannot be adopted",
    );
  const talosconfig = new Secret(JSON.stringify({ context: name, contexts: { [name]: contexts[name] } }));
  const targets = readTargets(talosconfig);
  const endpoints =
    options.node === undefined ? [...new Set([...targets.endpoints, ...targets.nodes])] : [options.node];
  if (endpoints.length === 0) throw refuse("has no endpoints", "name a control plane with --node ADDRESS");
  return { credentials: readCredentials(talosconfig), endpoints };
}
