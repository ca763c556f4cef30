import type { FindingBody, Rule } from "../rule.ts";
import { addressPools, advertises } from "../../../manifests/read/objects/address-pools.ts";
import { selectMap, selectStrings } from "../../../manifests/read/objects/fields.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import { type Inventory, checkFiles, locate, readNamespace } from "../references/inventory.ts";
import { checkReference, listCharts, mayBeGenerated } from "../references/resolve.ts";

const ADVERTISEMENTS = ["L2Advertisement", "BGPAdvertisement"];
const ANNOTATIONS = ["metallb.io/address-pool", "metallb.universe.tf/address-pool"];
const POOL = "IPAddressPool";

export const poolReference: Rule = {
  id: "pool-reference",
  title: "A MetalLB address pool is not advertised or not defined",
  diagnose: checkFiles((inventory) => {
    const pools = addressPools(inventory.objects).map(({ manifest }) => manifest);
    const unadvertised = pools.flatMap((pool) => checkAdvertised(inventory, pool));
    return [
      ...unadvertised,
      // A misspelled pool name would otherwise be reported twice.
      ...(unadvertised.length > 0 ? [] : inventory.objects.filter(isAdvertisement)).flatMap((one) =>
        checkAdvertisement(inventory, one),
      ),
      ...inventory.objects.flatMap((one) => checkService(inventory, one, pools[0])),
    ];
  }),
};

function checkAdvertised(inventory: Inventory, pool: Manifest): readonly FindingBody[] {
  const { objects, input, coverage } = inventory;
  const namespace = readNamespace(pool);
  if ([...objects, ...(input.elsewhere ?? [])].some((one) => isAdvertisement(one) && advertises(one, pool)))
    return [];
  if (ADVERTISEMENTS.some((kind) => mayBeGenerated(inventory, { kind, namespace }))) return [];
  if (listCharts(inventory, namespace).length > 0) return [];
  // Calico can announce the addresses instead.
  if (objects.some(({ kind }) => kind === "BGPConfiguration")) return [];
  const advertisements = objects.filter(isAdvertisement);
  if (coverage === "partial" && advertisements.length === 0 && !objects.some(isLoadBalancer)) return [];
  return [
    {
      // The pool may be unused, or routed statically.
      severity: "warning",
      message:
        "no L2Advertisement or BGPAdvertisement selects this pool, so MetalLB does not announce its addresses",
      ...locate(
        pool,
        `addresses ${selectStrings(pool.body, "spec.addresses").join(", ")}`,
        advertisements.map(describeSelection),
      ),
      fix: `list ${pool.name} in spec.ipAddressPools of an advertisement in the same namespace`,
    },
  ];
}

function checkAdvertisement(inventory: Inventory, from: Manifest): readonly FindingBody[] {
  const field = "spec.ipAddressPools";
  return selectStrings(from.body, field).flatMap((name) =>
    checkReference(inventory, {
      from,
      field,
      target: { kind: POOL, namespace: readNamespace(from), name },
      effect: "this entry has no effect",
      suggest,
    }),
  );
}

/** @param pool any pool, which shows the namespace that MetalLB watches */
function checkService(
  inventory: Inventory,
  from: Manifest,
  pool: Manifest | undefined,
): readonly FindingBody[] {
  if (pool === undefined || !isLoadBalancer(from)) return [];
  return ANNOTATIONS.flatMap((key) => {
    const name = selectMap(from.body, "metadata.annotations")[key];
    if (typeof name !== "string" || name === "") return [];
    const target = { kind: POOL, namespace: readNamespace(pool), name };
    return checkReference(inventory, {
      from,
      field: `annotation ${key}`,
      target,
      effect: "the Service gets no address",
      suggest,
    });
  });
}

function suggest(): string {
  return "put all pools and advertisements in the MetalLB namespace";
}

function isAdvertisement({ kind }: Manifest): boolean {
  return ADVERTISEMENTS.includes(kind);
}

function isLoadBalancer({ kind, body }: Manifest): boolean {
  return kind === "Service" && selectStrings(body, "spec.type").includes("LoadBalancer");
}

function describeSelection(one: Manifest): string {
  const names = selectStrings(one.body, "spec.ipAddressPools").join(", ");
  return `${one.origin}: ${objectName(one)} selects ${names || "other pools"}`;
}
