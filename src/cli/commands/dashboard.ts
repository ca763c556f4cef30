import { defineCommand } from "../define-command.ts";
import { argument, clusterFlags, defaultFlag, type FlagValues, parseWholeNumber } from "../flags.ts";

const dashboardFlags = {
  ...clusterFlags,
  port: defaultFlag("PORT", "Port on 127.0.0.1 (default: any free port)", parseWholeNumber, "0"),
  open: { kind: "boolean", brief: "Open the page in the browser", default: true },
} as const;

export type DashboardFlags = FlagValues<typeof dashboardFlags>;

export const dashboardCommand = defineCommand({
  brief: "Open a live dashboard in the browser",
  fullDescription:
    "Serves a read-only dashboard on 127.0.0.1 and opens it. Press Ctrl-C to stop. It queries the hypervisor, each node's Talos API, etcd, Kubernetes, Git and castle's journal. Nothing is installed in the cluster, so it also works while the cluster is down.\n\nEach printed URL works once; after you use it, a new one is printed. Pass several configuration files, or a folder of them, to show several clusters on one page. -o json prints the dashboard's data.",
  positional: {
    kind: "array",
    parameter: argument("SPEC", "Additional configuration files, or folders that contain them"),
  },
  flags: dashboardFlags,
  loader: async () => (await import("./dashboard.run.ts")).showDashboard,
});
