import { stringify } from "yaml";

const namespace = "observe";

const discover = (name: string) => ({
  kubernetes_sd_configs: [
    { role: "pod", selectors: [{ role: "pod", label: `app.kubernetes.io/name=${name}` }] },
  ],
});

/** A Prometheus and an Alertmanager that castle does not manage, the second below a path prefix. */
export function buildOwnMonitoring(images: Record<string, string>, rules: string, url: string) {
  const [own] = discover("alertmanager,app.kubernetes.io/part-of!=castle").kubernetes_sd_configs;
  const data = {
    "rules.yml": rules,
    "prometheus.yml": stringify({
      global: { scrape_interval: "5s" },
      rule_files: ["rules.yml"],
      alerting: { alertmanagers: [{ kubernetes_sd_configs: [own], path_prefix: "/alerts" }] },
      scrape_configs: [{ job_name: "backup", ...discover("backup-metrics") }],
    }),
    "alertmanager.yml": stringify({
      route: {
        receiver: "null",
        routes: [{ receiver: "phone", matchers: ['namespace="castle-storage"'], group_wait: "1s" }],
      },
      receivers: [{ name: "null" }, { name: "phone", webhook_configs: [{ url }] }],
    }),
  };
  const pod = (name: string, port: number, prefix: string) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace, labels: { "app.kubernetes.io/name": name } },
    spec: {
      serviceAccountName: "monitoring",
      containers: [
        {
          name,
          image: images[name],
          args: [`--config.file=/config/${name}.yml`, `--web.route-prefix=${prefix}/`],
          ports: [{ containerPort: port }],
          readinessProbe: { httpGet: { path: `${prefix}/-/ready`, port }, periodSeconds: 2 },
          volumeMounts: [
            { name: "config", mountPath: "/config" },
            { name: "data", mountPath: `/${name}` },
          ],
        },
      ],
      volumes: [
        { name: "config", configMap: { name: "config" } },
        { name: "data", emptyDir: {} },
      ],
    },
  });
  return [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } },
    { apiVersion: "v1", kind: "ServiceAccount", metadata: { name: "monitoring", namespace } },
    {
      apiVersion: "rbac.authorization.k8s.io/v1",
      kind: "ClusterRoleBinding",
      metadata: { name: namespace },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "view" },
      subjects: [{ kind: "ServiceAccount", name: "monitoring", namespace }],
    },
    { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "config", namespace }, data },
    pod("prometheus", 9090, ""),
    pod("alertmanager", 9093, "/alerts"),
  ];
}
