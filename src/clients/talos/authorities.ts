import { X509Certificate } from "node:crypto";
import { parseDocument } from "yaml";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { MachinePatch } from "../../spec/castle.ts";
import { getAt, getList, omitAt, setAt } from "../../spec/config-tree.ts";
import { Secret } from "../../support/secret.ts";
import { decodePem, formatDocuments, splitDocuments } from "./config-text.ts";
import { AUTHORITY_NAMES, type AuthorityName, type Authority } from "../../formats/secrets/ca-rotation.ts";

const BUNDLE_KEYS = { talos: "os", kubernetes: "k8s", etcd: "etcd" } as const;
export const AUTHORITY_TITLES = { talos: "Talos", kubernetes: "Kubernetes", etcd: "etcd" } as const;

const pairShape = z.object({ crt: z.string(), key: z.string() });
const toBase64 = (text: string) => Buffer.from(text).toString("base64");

/**
 * @param bundle the cluster's secrets, as `talosctl gen secrets` wrote them
 * @throws CastleError talos/malformed
 */
export function readAuthority(bundle: Secret, name: keyof typeof BUNDLE_KEYS): Authority {
  const [secrets] = splitDocuments(bundle.reveal());
  const { data } = pairShape.safeParse(getAt(secrets, `certs.${BUNDLE_KEYS[name]}`));
  if (data !== undefined) return { certificate: decodePem(data.crt), key: new Secret(decodePem(data.key)) };
  throw new CastleError("talos/malformed", {
    message: `The cluster's secrets contain no certificate authority for ${AUTHORITY_TITLES[name]}`,
    hint: "castle secrets shows what the secret store holds",
  });
}

export function replaceAuthority(
  bundle: Secret,
  name: AuthorityName,
  { certificate, key }: Authority,
): Secret {
  const document = parseDocument(bundle.reveal());
  document.setIn(["certs", BUNDLE_KEYS[name]], { crt: toBase64(certificate), key: toBase64(key.reveal()) });
  return new Secret(document.toString({ indent: 4, lineWidth: 0 }));
}

/** The section of the v1alpha1 document that has each CA. */
const SECTIONS = { talos: "machine", kubernetes: "cluster" } as const;

/** Whether this document has the CA. From Talos 1.14 on, talosctl gives the Kubernetes CA its own document. */
function findLayout(document: MachinePatch, name: AuthorityName): "section" | "document" | undefined {
  if (name === "kubernetes" && document["kind"] === "KubeAPIServerCAConfig") return "document";
  return getAt(document, `${SECTIONS[name]}.ca`) === undefined ? undefined : "section";
}

function listCertificates(document: MachinePatch, name: AuthorityName): readonly string[] {
  const layout = findLayout(document, name);
  if (layout === undefined) return [];
  if (layout === "document") {
    const all = [getAt(document, "issuingCA.cert"), ...getList(document, "acceptedCAs")];
    return all.filter((certificate) => typeof certificate === "string");
  }
  const all = [
    getAt(document, `${SECTIONS[name]}.ca`),
    ...getList(document, `${SECTIONS[name]}.acceptedCAs`),
  ];
  return all.map((pair) => decodePem(getAt(pair, "crt")));
}

/** The certificates of the CAs that a machine configuration trusts. The first is the issuing one. */
export function listTrusted(config: string, name: AuthorityName): readonly string[] {
  return splitDocuments(config).flatMap((document) => listCertificates(document, name));
}

/** The CA that a control plane's configuration issues certificates with. */
export function findIssuing(config: string, name: AuthorityName): Authority | undefined {
  const document = splitDocuments(config).find((one) => findLayout(one, name) !== undefined);
  const [certificate] = listTrusted(config, name);
  const key = getAt(document, "issuingCA.key") ?? decodePem(getAt(document, `${SECTIONS[name]}.ca.key`));
  return certificate && typeof key === "string" && key !== ""
    ? { certificate, key: new Secret(key) }
    : undefined;
}

export interface Trust {
  readonly issuing: Authority;
  readonly accepted: readonly string[];
  /** No longer trusted. CAs that are not named here, such as those of the user's patches, stay accepted. */
  readonly dropped: readonly string[];
}

/** Sets the CAs of a machine configuration. A worker's gets no key. */
export function setTrust(config: string, name: AuthorityName, { issuing, accepted, dropped }: Trust): Secret {
  const replaced = new Set([issuing.certificate, ...accepted, ...dropped]);
  const edit = (document: MachinePatch): MachinePatch => {
    const layout = findLayout(document, name);
    if (layout === undefined) return document;
    const kept = listCertificates(document, name).filter((one, index) => index > 0 && !replaced.has(one));
    const others = [...kept, ...accepted];
    const { certificate, key } = issuing;
    if (layout === "document") {
      if (document["issuingCA"] === undefined) return { ...document, acceptedCAs: [certificate, ...others] };
      return setList(
        { ...document, issuingCA: { cert: certificate, key: key.reveal() } },
        "acceptedCAs",
        others,
      );
    }
    const section = SECTIONS[name];
    const hasKey = decodePem(getAt(document, `${section}.ca.key`)) !== "";
    const withKey = hasKey ? setAt(document, `${section}.ca.key`, toBase64(key.reveal())) : document;
    const list = others.map((one) => ({ crt: toBase64(one) }));
    return setList(
      setAt(withKey, `${section}.ca.crt`, toBase64(certificate)),
      `${section}.acceptedCAs`,
      list,
    );
  };
  return formatDocuments(splitDocuments(config).map(edit));
}

function setList(document: MachinePatch, path: string, items: readonly unknown[]): MachinePatch {
  return items.length === 0 ? omitAt(document, path) : setAt(document, path, items);
}

/**
 * Checks that a configuration would not undo a rotation that this computer's secrets do not know, and bring back a CA
 * that may have leaked.
 * @throws CastleError talos/secrets-outdated
 */
export function assertAuthoritiesCurrent(active: string, wanted: Secret | undefined): void {
  if (wanted === undefined || wanted.reveal() === active) return;
  for (const name of AUTHORITY_NAMES) {
    const trusted = listTrusted(wanted.reveal(), name);
    const [issuing = ""] = trusted;
    const lost = listTrusted(active, name).filter((one, index) => index === 0 || !trusted.includes(one));
    if (lost.some((one) => isSuccessor(one, issuing))) throw outdatedError(name);
  }
}

export function isSuccessor(pem: string, of: string): boolean {
  if (pem === of) return false;
  try {
    const [one, other] = [new X509Certificate(pem), new X509Certificate(of)];
    return one.subject === other.subject && Date.parse(one.validFrom) >= Date.parse(other.validFrom);
  } catch {
    // Talos reports a malformed certificate in a patch.
    return false;
  }
}

export const UPDATE_HINT =
  "pull the current .secrets.age file. If Git does not have it, run castle secrets recover on the computer that rotated, and commit it there. See docs/tasks/recover-secrets.md";

export function outdatedError(name: AuthorityName): CastleError {
  return new CastleError("talos/secrets-outdated", {
    message: `The nodes trust a ${AUTHORITY_TITLES[name]} CA that is newer than this computer's secrets`,
    hint: UPDATE_HINT,
  });
}
