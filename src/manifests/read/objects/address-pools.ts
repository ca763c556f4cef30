import { type AddressRange, parseCidr, parseRange } from "../../../spec/address.ts";
import { selectMap, selectString, selectStrings, selectValues } from "./fields.ts";
import { type Manifest, objectName } from "./manifest.ts";
import { isVariable } from "./variables.ts";

/** A MetalLB address pool. */
export interface AddressPool {
  readonly manifest: Manifest;
  /** IPAddressPool NAMESPACE/NAME */
  readonly object: string;
  readonly ranges: readonly AddressRange[];
  /** As written. */
  readonly text: string;
}

export function addressPools(manifests: readonly Manifest[]): readonly AddressPool[] {
  return manifests.flatMap((manifest): AddressPool | [] => {
    if (manifest.kind !== "IPAddressPool") return [];
    const addresses = selectStrings(manifest.body, "spec.addresses");
    return {
      manifest,
      object: objectName(manifest),
      ranges: addresses.flatMap((text) => rangeOf(text) ?? []),
      text: addresses.join(", "),
    };
  });
}

function rangeOf(text: string): AddressRange | undefined {
  const network = parseCidr(text);
  return network === undefined ? parseRange(text) : { first: network.base, last: network.last };
}

/** Whether an L2Advertisement selects the pool. */
export function isAdvertised({ manifest }: AddressPool, manifests: readonly Manifest[]): boolean {
  return manifests.some((other) => other.kind === "L2Advertisement" && advertises(other, manifest));
}

/** An advertisement without names or selectors selects every pool in its namespace. A variable may match anything. */
export function advertises({ body }: Manifest, pool: Manifest): boolean {
  const namespaces = selectStrings([body, pool.body], "metadata.namespace");
  const names = selectStrings(body, "spec.ipAddressPools");
  const selectors = selectValues(body, "spec.ipAddressPoolSelectors");
  if (isVariable(JSON.stringify([namespaces, names, selectors, pool.name, pool.labels]))) return true;
  if (new Set(namespaces).size > 1) return false;
  if (names.length + selectors.length === 0) return true;
  return names.includes(pool.name) || selectors.some((selector) => matchesSelector(pool, selector));
}

function matchesSelector({ labels }: Manifest, selector: unknown): boolean {
  return (
    Object.entries(selectMap(selector, "matchLabels")).every(([key, value]) => labels[key] === value) &&
    selectValues(selector, "matchExpressions").every((expression) => {
      const value = labels[selectString(expression, "key") ?? ""];
      const operator = selectString(expression, "operator") ?? "";
      const isMatch = operator.endsWith("In")
        ? selectValues(expression, "values").includes(value)
        : value !== undefined;
      return operator.includes("Not") ? !isMatch : isMatch;
    })
  );
}
