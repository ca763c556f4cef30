import { versions } from "../support/versions.ts";
import { ciliumBase } from "./debian-base.ts";
import { goProgram } from "./go-program.ts";
import { imagePart } from "./image-part.ts";
import { toFilesPart } from "./manifest-parts.ts";
import { leafPart, type PartRecipe } from "./part.ts";

const MODULE = "github.com/cilium/cilium";
const CHART_FILES = ["Chart.yaml", "LICENSE", "values.yaml", "values.schema.json", "files/", "templates/"];
const version = versions.cilium;
const group = "cilium";
const set = "cilium";

function describeProgram(name: string, path: string, purpose: string): PartRecipe {
  const source = {
    group,
    package: `${MODULE}/${path}`,
    tags: "osusergo,ipam_provider_operator",
    // Cilium parses three words: version, commit and date.
    ldflags: `-X '${MODULE}/pkg/version.ciliumVersion=${version.slice(1)} castle 1970-01-01T00:00:00Z'`,
  };
  return goProgram({ name, version, purpose, set, source });
}

/** The parts for `network.cni: cilium`, each after its needs. A Proxmox cluster needs only the chart. */
export const ciliumCatalogue: readonly PartRecipe[] = [
  {
    ...toFilesPart({
      name: "cilium-chart",
      version,
      purpose: "Cilium's Helm chart",
      group,
      folders: [
        { module: MODULE, root: "install/kubernetes/cilium", files: CHART_FILES.map((path) => [path, path]) },
      ],
    }),
    set,
  },
  {
    name: "cilium-files",
    version,
    purpose: "The BPF sources and scripts in Cilium's image",
    ...leafPart(set),
    source: {
      kind: "module-files",
      group,
      files: {
        "var/lib/cilium/bpf/": { module: MODULE, path: "bpf/" },
        "init-container.sh": { module: MODULE, path: "images/cilium/init-container.sh" },
        "install-plugin.sh": { module: MODULE, path: "plugins/cilium-cni/install-plugin.sh" },
        "cni-uninstall.sh": { module: MODULE, path: "plugins/cilium-cni/cni-uninstall.sh" },
      },
    },
  },
  describeProgram("cilium-agent", "daemon", "The pod network and Services of a node"),
  describeProgram("cilium-operator", "operator", "Cilium's cluster-wide tasks"),
  describeProgram("cilium-cni", "plugins/cilium-cni", "Connects pods to Cilium"),
  describeProgram("cilium-dbg", "cilium-dbg", "Configures and inspects a Cilium agent"),
  describeProgram("cilium-health-responder", "cilium-health/responder", "Answers Cilium's probes"),
  imagePart(
    {
      name: "image-cilium",
      repository: "quay.io/cilium/cilium",
      tags: [version],
      base: false,
      tree: {
        debian: ciliumBase,
        files: "cilium-files",
        links: { "usr/bin/clang": "clang-19", "usr/bin/cilium": "cilium-dbg" },
      },
      programs: {
        "/usr/bin/cilium-agent": "cilium-agent",
        "/usr/bin/cilium-dbg": "cilium-dbg",
        "/usr/bin/cilium-health-responder": "cilium-health-responder",
        "/opt/cni/bin/cilium-cni": "cilium-cni",
      },
      entrypoint: [],
      command: ["/usr/bin/cilium-dbg"],
    },
    set,
  ),
  imagePart(
    {
      name: "image-cilium-operator",
      repository: "quay.io/cilium/operator-generic",
      tags: [version],
      base: false,
      programs: { "/usr/bin/cilium-operator-generic": "cilium-operator" },
      entrypoint: [],
      command: ["/usr/bin/cilium-operator-generic"],
      environment: { GOPS_CONFIG_DIR: "/tmp" },
    },
    set,
  ),
];
