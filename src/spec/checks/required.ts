import type { Draft } from "../draft.ts";
import { formatPath, type Path } from "../problem.ts";
import { hypervisorKind, isOutsideLab, outline } from "../outline.ts";
import { listItems } from "./members.ts";

/** Checks the keys that are required outside a lab, which has a default for each. */
export function checkRequired(draft: Draft): void {
  checkVip(draft);
  if (!isOutsideLab(draft)) return;
  if (draft.isAbsent(["network"])) {
    reportMissing(draft, ["network"], "a section with the keys cidr, gateway and vip");
  } else {
    for (const [key, what] of Object.entries(networkKeys)) {
      if (draft.isAbsent(["network", key])) reportMissing(draft, ["network", key], what);
    }
  }
  const planes = ["nodes", "controlPlanes"];
  if (draft.isAbsent(["nodes"])) reportMissing(draft, ["nodes"], "a section with the key controlPlanes");
  else if (draft.isAbsent(planes))
    reportMissing(draft, planes, "a section with count and from, or with addresses");
  else checkAddresses(draft, planes);
  for (const { role, section } of outline(draft).groups) {
    if (role === "worker" && draft.has(section) && draft.number([...section, "count"]) !== 0)
      checkAddresses(draft, section);
  }
  checkPlatform(draft);
  checkRegistry(draft);
}

/** Several control planes need an address in common. */
function checkVip(draft: Draft): void {
  const path = ["network", "vip"];
  const { controlPlanes } = outline(draft);
  const count = controlPlanes.addresses?.length ?? 0;
  if (count < 2 || !isOutsideLab(draft) || !draft.has(["network"])) return;
  if (!draft.isAbsent(path) || !draft.isAbsent(["network", "endpoint"])) return;
  draft.problem(path, {
    message: "network.vip is missing, expected a free address for the Kubernetes API",
    hint: "set network.vip to a free address, or to the one that a running cluster has; or set network.endpoint to your own load balancer",
  });
}

/** Checks the required keys of optional sections and of each site. */
function checkPlatform(draft: Draft): void {
  const sections: readonly (readonly [Path, string, string])[] = [
    [["gitops"], "repository", "the address of a Git repository, such as https://git.lan/cluster.git"],
    [["loadBalancer"], "pool", "FIRST-LAST, such as 192.168.1.230-192.168.1.239"],
    [
      ["ingress", "tls"],
      "acme",
      "letsencrypt, letsencrypt-staging or the https address of an ACME directory",
    ],
    ...listItems(draft, ["sites"]).flatMap(
      (site) =>
        [
          [site, "source", "the folder of the site's source, such as ../blog-src"],
          [site, "image", "the name of an image, such as registry.lan/example/blog"],
        ] as const,
    ),
  ];
  for (const [section, key, expected] of sections) {
    const path = [...section, key];
    if (key === "pool" && draft.text([...section, "provider"]) === "external") continue;
    if (draft.has(section) && draft.isAbsent(path)) reportMissing(draft, path, expected);
  }
}

/** Sections that need images of castle's own, which no public registry has. */
function checkRegistry(draft: Draft): void {
  const wanted = draft.count(["sites"]) > 0 || draft.is(["monitoring", "prometheus"], true);
  if (!wanted || !draft.has(["gitops"]) || !draft.isAbsent(["registry"])) return;
  reportMissing(
    draft,
    ["registry"],
    "the registry folder for castle's own images, such as registry.lan/example",
  );
}

function explainNoDefault(draft: Draft): string {
  return `it has no default ${hypervisorKind(draft) === "none" ? "for physical machines" : "on Proxmox"}`;
}

const networkKeys = {
  cidr: "the nodes' network, such as 192.168.1.0/24",
  gateway: "the address of the router",
} as const;

function checkAddresses(draft: Draft, section: Path): void {
  const [count, from, addresses] = ["count", "from", "addresses"].map((key) => [...section, key]);
  if (!count || !from || !addresses || !draft.isAbsent(addresses)) return;
  if (draft.isAbsent(count) && draft.isAbsent(from)) {
    const message = `${formatPath(section)} has no addresses, expected count and from, or addresses`;
    draft.problem(addresses, { message, hint: explainNoDefault(draft) });
  } else if (draft.isAbsent(from)) {
    reportMissing(draft, from, "the first node's address");
  } else if (draft.isAbsent(count) && draft.isAbsent([...section, "names"])) {
    reportMissing(draft, count, "the number of nodes");
  }
}

function reportMissing(draft: Draft, path: Path, expected: string): void {
  draft.problem(path, {
    message: `${formatPath(path)} is missing, expected ${expected}`,
    hint: explainNoDefault(draft),
  });
}
