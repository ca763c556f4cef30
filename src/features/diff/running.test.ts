import { it } from "vitest";
import { type Case, expectReport } from "../../../test/fixtures/diff-cases.ts";
import { app, claim, listResources } from "../../../test/fixtures/flux-files.ts";

const APP = "clusters/home/shop.yaml";
const ORDERS = { "shop/orders.yaml": claim("shop/orders") };
const BREAKS = { "shop/orders.yaml": undefined };
const NESTED = { ...ORDERS, "clusters/home/kustomization.yaml": listResources("sync.yaml", "shop.yaml") };
const UNLISTS = { "clusters/home/kustomization.yaml": listResources("sync.yaml") };
const DELETED = /PersistentVolumeClaim shop\/orders: deleted/;

it.for<Case>([
  [
    "a child's pruning was turned off while its parent did not build",
    [
      NESTED,
      { "clusters/home/kustomization.yaml": listResources("sync.yaml", "shop.yaml", "typo.yaml") },
      { [APP]: app("shop", "shop").replace("prune: true", "prune: false") },
      { ...UNLISTS, [APP]: undefined },
    ],
    3,
    DELETED,
  ],
  [
    "a claim was protected while a dependency did not build",
    [
      {
        ...ORDERS,
        [APP]: app("shop", "shop", "dependsOn: [{name: till}]") + app("till", "till"),
        "till/kustomization.yaml": listResources(),
      },
      { "till/kustomization.yaml": listResources("typo.yaml") },
      {
        "shop/orders.yaml": claim("shop/orders").replace(
          "name: orders",
          "name: orders, annotations: {kustomize.toolkit.fluxcd.io/prune: disabled}",
        ),
      },
      { ...BREAKS, "till/kustomization.yaml": listResources() },
    ],
    3,
    DELETED,
  ],
])("%s", (one) => expectReport(one));
