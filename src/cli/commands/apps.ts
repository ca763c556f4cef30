import { defineCommand, defineRoutes } from "../define-command.ts";
import {
  argument,
  changeFlags,
  clusterFlags,
  insecureRegistryFlag,
  parsedFlag,
  parseWholeNumber,
  switchFlag,
  textFlag,
  timeoutFlag,
} from "../flags.ts";

const listCommand = defineCommand({
  brief: "List applications with their version, state and address",
  fullDescription:
    "Lists the Kustomizations and HelmReleases of all namespaces: your applications, then the platform. Exit code 3 if one has failed or its workloads are not ready.",
  flags: clusterFlags,
  loader: async () => (await import("./apps.run.ts")).showApps,
});

function parsePort(text: string): number {
  const port = parseWholeNumber(text);
  if (port >= 1 && port <= 65_535) return port;
  throw new Error("the port must be a number from 1 to 65535");
}

const appFlags = {
  ...changeFlags,
  timeout: { ...timeoutFlag.timeout, brief: "Timeout for each wait" },
} as const;
const name = argument("NAME", "The name of the application and its folder");

const addCommand = defineCommand({
  brief: "Deploy an image or a Helm chart, and wait until it serves HTTPS",
  fullDescription:
    "Commits plain manifests to PATH/apps/NAME in the GitOps repository, for the namespace NAME. You can edit them: castle never overwrites an edited file. If the application has no web port, castle only waits until it is ready. Run the command again to continue after an interruption.",
  positional: [name],
  flags: {
    image: textFlag("REF", "A container image, such as nginx:1.27"),
    chart: textFlag(
      "REF",
      "oci://HOST/PATH[:VERSION], https://REPOSITORY/CHART[@VERSION], https://HOST/REPOSITORY.git//FOLDER[@REF], or ./FOLDER of the GitOps repository",
    ),
    host: textFlag(
      "HOST",
      "Default: NAME.CASTLE.lan in a lab, otherwise NAME under a wildcard of ingress.hosts",
    ),
    port: parsedFlag(
      "N",
      "The HTTP or HTTPS port of the container, or of the chart's Service. Default: detected",
      parsePort,
    ),
    volume: {
      ...textFlag("PATH:SIZE", "Store this folder of the container on a volume, such as /data:10GiB"),
      variadic: true,
    },
    values: textFlag("FILE", "Values file for the chart"),
    podSecurity: {
      kind: "enum",
      values: ["baseline", "privileged", "restricted"],
      brief: "Pod Security level of a chart's namespace. Default: the current one, or baseline",
      optional: true,
    },
    allowPlainSecrets: switchFlag("Commit values that look like passwords"),
    ...insecureRegistryFlag,
    ...appFlags,
  },
  loader: async () => (await import("./app.run.ts")).add,
});

const removeCommand = defineCommand({
  brief: "Remove an application with its namespace and claims",
  fullDescription:
    "Lists the application's volumes and asks for confirmation. Then removes PATH/apps/NAME from the GitOps repository, and waits until Helm has uninstalled its releases and its namespace is gone. Data on the data disks is kept.",
  positional: [name],
  flags: appFlags,
  loader: async () => (await import("./app.run.ts")).remove,
});

export const appRoutes = defineRoutes({
  docs: { brief: "Deploy, list or remove applications (images or Helm charts)" },
  routes: { add: addCommand, list: listCommand, remove: removeCommand },
});
