import { stringify } from "yaml";
import type { Castle } from "../../../spec/castle.ts";
import type { Manifest } from "../manifest.ts";
import { metadataOf, port } from "./names.ts";
import { rules } from "./rules.ts";
import { scrapeConfig } from "./scrape-config.ts";
import { clusterAccess, workload } from "./workload.ts";

const NAME = "prometheus";

export function prometheus(castle: Castle, image: string): Manifest[] {
  return [
    // Allows reading metrics and discovering pods, but not Secrets or logs.
    ...clusterAccess(NAME, [
      { apiGroups: [""], resources: ["pods"], verbs: ["get", "list", "watch"] },
      { apiGroups: [""], resources: ["nodes/metrics"], verbs: ["get"] },
      { nonResourceURLs: ["/metrics"], verbs: ["get"] },
    ]),
    {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: metadataOf(NAME),
      data: {
        "prometheus.yml": text(scrapeConfig(castle)),
        "rules.yml": text(rules(castle)),
      },
    },
    ...workload({
      name: NAME,
      image,
      args: [
        "--config.file=/etc/prometheus/prometheus.yml",
        // Reload rules without a restart, which would lose the stored metrics.
        "--config.auto-reload",
        "--config.auto-reload-interval=10s",
        "--storage.tsdb.path=/prometheus",
        "--storage.tsdb.retention.time=7d",
        "--storage.tsdb.retention.size=1GB",
        `--web.listen-address=:${port.prometheus}`,
      ],
      port: port.prometheus,
      ready: "/-/ready",
      memory: { request: "160Mi", limit: "1Gi" },
      account: NAME,
      volumes: {
        "/etc/prometheus": { configMap: { name: NAME } },
        "/prometheus": { emptyDir: { sizeLimit: "2Gi" } },
      },
    }),
  ];
}

function text(content: object): string {
  return stringify(content, { aliasDuplicateObjects: false, lineWidth: 0 });
}
