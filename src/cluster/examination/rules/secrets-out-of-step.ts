import type { DoctorInput, Rule } from "../rule.ts";
import { fluxObjects } from "../../../manifests/read/objects/flux-objects.ts";

/** A rebuild restores the stored secrets, so any difference would change the cluster. */
export const secretsOutOfStep: Rule = {
  id: "secrets-out-of-step",
  title: "The secret store and the cluster are out of sync",
  unknown: ({ store }) => store.unreachable,
  diagnose: (input) => {
    const store = input.examination?.store;
    if (store === undefined || store.unreachable !== undefined) return [];
    return [
      ...store.pairs
        .filter(({ kept, live }) => kept !== live)
        .map(({ name, object, kept, live }) => ({
          severity: "warning" as const,
          object,
          message: `it differs from ${name} in ${store.description}`,
          evidence: [
            `${store.description}: ${name} ${kept ?? "is missing"}`,
            `${object}: ${live ?? "is missing"}`,
          ],
          fix: name.startsWith("certificate-")
            ? "castle up keeps the newer certificate"
            : "castle up restores it from the secret store",
          command: "castle up",
          symptoms: listAffected(input, object),
        })),
      ...store.pending.map((name) => ({
        severity: "warning" as const,
        object: name,
        message: `it is not yet in ${store.description}, which was unreachable when the secret was created`,
        evidence: [`queued in an encrypted local file: ${name}`],
        fix: "sync it when the store is reachable",
        command: "castle secrets sync",
      })),
    ];
  },
};

/** The Flux objects that depend on the Secret. */
function listAffected({ manifests }: DoctorInput, object: string): readonly string[] {
  const name = object.replace("Secret ", "");
  return fluxObjects(manifests, "Kustomization")
    .filter(({ verdict }) => verdict.words.includes(name))
    .map((order) => order.object);
}
