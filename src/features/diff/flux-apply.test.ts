import { it } from "vitest";
import { type Case, expectReport } from "../../../test/fixtures/diff-cases.ts";
import { define } from "../../../test/fixtures/doctor-cases.ts";
import { app, claim, namespace } from "../../../test/fixtures/flux-files.ts";

const APP = "clusters/home/shop.yaml";
const FORCES = { [APP]: app("shop", "shop", "force: true") };
const orders = (from = "", to = "") => ({ "shop/orders.yaml": claim("shop/orders").replace(from, to) });
const MISLABELS = orders("name: orders", "name: orders, labels: {team: 'a b'}");
const FROZEN = "{properties: {engine: {type: string, x-kubernetes-validations: [{rule: self == oldSelf}]}}}";
const store = (engine: string) => ({
  "shop/db.yaml": define("example.org/v1", "Database")("shop/db", `engine: ${engine}`),
  "shop/crd.yaml": define("apiextensions.k8s.io/v1", "CustomResourceDefinition")(
    "databases.example.org",
    `group: example.org, scope: Namespaced, names: {kind: Database, plural: databases}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {properties: {spec: ${FROZEN}}}}}]`,
  ),
});
const FORCES_OWNERS = {
  ...orders(),
  "clusters/home/sync.yaml": app("flux-system", "clusters/home", "force: true") + namespace("shop"),
};

it.for<Case>([
  [
    "force meets a field that a definition freezes",
    [{ ...FORCES, ...store("a") }, store("b")],
    3,
    /Database shop\/db: recreated/,
  ],
  ["force meets an invalid claim", [{ ...FORCES, ...orders() }, MISLABELS], 3, /orders: recreated/],
  [
    "or an invalid Kustomization",
    [FORCES_OWNERS, { [APP]: app("shop", "shop").replace("1h", "1d") }],
    3,
    /orders: recreated/,
  ],
  ["without force, the claim stays", [orders(), MISLABELS], 3, /Found 1 problem/],
  [
    "so it does if the request cannot be decoded",
    [{ ...FORCES, ...orders() }, orders("1Gi", "2GB")],
    3,
    /Found 1 problem/,
  ],
  [
    "or has an unknown field",
    [FORCES_OWNERS, { [APP]: app("shop", "shop", "timeuot: 1m") }],
    3,
    /Found 1 problem/,
  ],
  [
    "Flux's dry run includes the fields that it ignores",
    [
      { ...orders(), [APP]: app("shop", "shop", "ignore: [{paths: [/spec/accessModes]}]") },
      orders("Once", "Many"),
    ],
    3,
    /accessModes cannot change/,
  ],
  [
    "a Kustomization loses its ServiceAccount",
    [
      {
        [APP]: app("shop", "shop", "serviceAccountName: shop"),
        "clusters/home/a.yaml":
          "{apiVersion: v1, kind: ServiceAccount, metadata: {name: shop, namespace: flux-system}}",
      },
      { "clusters/home/a.yaml": undefined },
    ],
    3,
    /deletes ServiceAccount flux-system\/shop, which spec.serviceAccountName/,
  ],
])("%s", (one) => expectReport(one));
