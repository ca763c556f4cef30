import { hasLabels, isTerminating } from "../../../clients/kubernetes/model/meta.ts";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import { SITE, siteNamespace } from "../../../manifests/platform/site-names.ts";
import { selectObjects } from "../../../manifests/read/objects/live-objects.ts";
import { podTemplates } from "../../../manifests/read/objects/pods.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";
import { suggest, warning } from "../advice.ts";
import { type FindingBody, onCluster, type Rule } from "../rule.ts";

const FIX = suggest("castle reconcile");

export const releases: Rule = {
  id: "releases",
  title: "Every site runs the release specified in Git",
  explainSkip: ({ castle }) =>
    (castle.gitops === undefined || (castle.sites ?? []).length === 0) && "castle.yaml has no sites",
  diagnose: onCluster(({ castle, git, objects }) => {
    if (castle.gitops === undefined || git === undefined) return [];
    if (git.unreachable !== undefined) return { unknown: git.unreachable };
    if (objects.unreachable !== undefined) return { unknown: objects.unreachable };
    const unread = objects.unread.get("Deployment") ?? objects.unread.get("Pod");
    if (unread !== undefined) return { unknown: unread };
    const templates = podTemplates(objects.objects);
    const pods = selectObjects(objects.objects, Pods).filter((pod) => !isTerminating(pod));
    return (castle.sites ?? []).flatMap(({ name }): FindingBody[] => {
      const wanted = git.images.get(name);
      if (wanted === undefined) return [];
      const namespace = siteNamespace(name);
      const deployment = `Deployment ${namespace}/${SITE}`;
      const template = templates.find(({ manifest }) => objectName(manifest) === deployment);
      if (template === undefined) return [warning(deployment, "it does not exist", FIX)];
      const own = pods.filter(
        ({ manifest }) => manifest.namespace === namespace && hasLabels(manifest.labels, template.labels),
      );
      const findWrongRelease = ({ manifest, spec }: typeof template | (typeof pods)[number]) => {
        const runs = spec.containers.find((one) => one.name === SITE)?.image;
        if (runs === wanted) return [];
        const message = `it runs ${runs ?? "nothing"}, but Git specifies ${wanted}`;
        return [warning(objectName(manifest), message, FIX)];
      };
      const findings = findWrongRelease(template);
      return findings.length > 0 ? findings : own.flatMap(findWrongRelease);
    });
  }),
};
