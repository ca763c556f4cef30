import type { Check } from "../check.ts";
import { describeExpiry } from "../certificate-lifetime.ts";

export const certificates: Check = {
  id: "certificates",
  title: "No node, etcd, Kubernetes, site or client certificate expires soon",
  judge: ({ certificates: held, at }) =>
    held.flatMap(({ object, ...life }) => {
      const ends = describeExpiry(life, at);
      if (ends === undefined) return [];
      return {
        severity: life.until <= at ? ("critical" as const) : ("warning" as const),
        object,
        message: ends,
        // cert-manager should already have renewed a site's certificate.
        fix: object.startsWith("TLS of ")
          ? "castle certs shows why it has not been renewed"
          : "castle up issues new certificates",
      };
    }),
};
