import { describeExpiry } from "../certificate-lifetime.ts";
import { suggest } from "../advice.ts";
import { onCluster, type Rule } from "../rule.ts";

export const certificates: Rule = {
  id: "certificates",
  title: "No node, etcd, Kubernetes, site or client certificate expires soon",
  diagnose: onCluster(({ certificates: held, at }) =>
    held.flatMap(({ object, ...life }) => {
      const ends = describeExpiry(life, at);
      if (ends === undefined) return [];
      return {
        severity: life.until <= at ? ("critical" as const) : ("warning" as const),
        object,
        message: ends,
        // cert-manager should already have renewed a site's certificate.
        ...(object.startsWith("TLS of ")
          ? suggest("castle certs", " shows why it has not been renewed")
          : suggest("castle up", " issues new certificates")),
      };
    }),
  ),
};
