import { createPrivateKey } from "node:crypto";
import { mapValues } from "es-toolkit";
import { parse, stringify } from "yaml";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { Secret } from "../../support/secret.ts";
import { tryCall } from "../../support/try-call.ts";

/** The mutual TLS credentials, in PEM. */
export interface Credentials {
  readonly authority: string;
  readonly certificate: string;
  readonly key: Secret;
}

const Context = z.object({
  endpoints: z.array(z.string()).nullish(),
  nodes: z.array(z.string()).nullish(),
  ca: z.string(),
  crt: z.string(),
  key: z.string(),
});

const Talosconfig = z.object({ context: z.string(), contexts: z.record(z.string(), Context) });

/**
 * The credentials of a talosconfig's current context.
 * @throws CastleError talos/malformed
 */
export function readCredentials(talosconfig: Secret): Credentials {
  const { current } = readTalosconfig(talosconfig);
  return {
    authority: decode(current.ca),
    certificate: decode(current.crt),
    key: new Secret(nodeKey(decode(current.key))),
  };
}

/** The same talosconfig with other credentials in its current context. @throws CastleError talos/malformed */
export function replaceCredentials(
  talosconfig: Secret,
  { authority, certificate, key }: Credentials,
): Secret {
  const { document, current } = readTalosconfig(talosconfig);
  const replaced = { ...current, ca: btoa(authority), crt: btoa(certificate), key: btoa(key.reveal()) };
  const contexts = { [document.context]: replaced };
  return new Secret(stringify({ context: document.context, contexts }, { lineWidth: 0 }));
}

/** Where a talosconfig sends its calls: `endpoints` are dialed (host or host:port), `nodes` answer through them. */
export interface TalosconfigTargets {
  readonly endpoints: readonly string[];
  readonly nodes: readonly string[];
}

/**
 * The same talosconfig with other targets: forwards on 127.0.0.1 for a lab, the nodes' own addresses on Proxmox.
 * @throws CastleError talos/malformed
 */
export function withTargets(talosconfig: Secret, targets: TalosconfigTargets): Secret {
  const { document } = readTalosconfig(talosconfig);
  const contexts = mapValues(document.contexts, ({ ca, crt, key, ...own }, name) => {
    const { endpoints, nodes } = name === document.context ? targets : own;
    return { endpoints: endpoints ?? [], nodes: nodes ?? [], ca, crt, key };
  });
  return new Secret(stringify({ context: document.context, contexts }, { lineWidth: 0 }));
}

/** Where a talosconfig's current context sends its calls. @throws CastleError talos/malformed */
export function readTargets(talosconfig: Secret): TalosconfigTargets {
  const { endpoints, nodes } = readTalosconfig(talosconfig).current;
  return { endpoints: endpoints ?? [], nodes: nodes ?? [] };
}

function readTalosconfig(talosconfig: Secret) {
  // The parser's own message would quote the file, secrets and all.
  const parsed = Talosconfig.safeParse(tryCall(() => parse(talosconfig.reveal())));
  const current = parsed.data?.contexts[parsed.data.context];
  if (!parsed.success || current === undefined) {
    throw new CastleError("talos/malformed", {
      message: "The talosconfig has no current context with ca, crt and key",
      hint: "castle talosconfig writes a fresh one",
    });
  }
  return { document: parsed.data, current };
}

function decode(base64: string): string {
  return Buffer.from(base64, "base64").toString("utf8");
}

/** Talos labels its client key `ED25519 PRIVATE KEY`; the bytes are PKCS#8, which Node knows as `PRIVATE KEY`. */
function nodeKey(pem: string): string {
  const key = pem.replaceAll("ED25519 PRIVATE KEY", "PRIVATE KEY");
  try {
    createPrivateKey(key);
  } catch {
    throw new CastleError("talos/malformed", {
      message: "The talosconfig's client key is not a private key",
    });
  }
  return key;
}
