import { isDeepStrictEqual } from "node:util";
import type { Finding } from "../../manifests/read/finding.ts";
import type { Castle, CastleNode, UserPatch } from "../../spec/castle.ts";
import { checkComponents, createSubject } from "../../spec/mistakes/find-mistakes.ts";
import { listUserPatches } from "../../spec/patch-translation.ts";
import { withVersions } from "../../spec/versions.ts";
import { splitDocuments } from "../../clients/talos/config-text.ts";
import type { UpgradeStep } from "./path.ts";

/**
 * The flags, feature gates and kubelet fields with which a component would not start during an upgrade or after it, each
 * with the first version that refuses it.
 * @param config what the node runs now
 */
export function findUnsupportedSettings(
  castle: Castle,
  node: CastleNode,
  config: string,
  steps: readonly Pick<UpgradeStep, "product" | "to">[],
): readonly Finding[] {
  const active = splitDocuments(config).map((content) => ({ content, origin: { path: [] } }));
  const check = (patches: readonly UserPatch[], count: number) => {
    const versions = Object.fromEntries(steps.slice(0, count).map(({ product, to }) => [product, to]));
    const subject = createSubject(withVersions(castle, versions), node, patches);
    const kubernetes = versions["kubernetes"];
    return checkComponents(subject, kubernetes)
      .filter(({ isCertain }) => isCertain)
      .map((mistake) =>
        mistake.removed === undefined || kubernetes === undefined
          ? mistake
          : {
              ...mistake,
              message: `it is started with ${mistake.removed}, which Kubernetes ${kubernetes} no longer supports`,
            },
      );
  };
  const found = [
    // Until its first step, Kubernetes has the versions of the node's images.
    ...steps.flatMap((_, index) => check(active, index + 1)),
    ...check(listUserPatches(castle, node), steps.length),
  ];
  return found
    .filter(({ words }, index) => found.findIndex((other) => isDeepStrictEqual(other.words, words)) === index)
    .map(({ component, message, hint }) => ({
      severity: "critical",
      object: `${component} on ${node.name}`,
      message,
      fix: `in the patches of castle.yaml, ${hint}; then: castle up`,
    }));
}
