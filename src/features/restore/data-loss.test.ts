import { expect, it } from "vitest";
import { compareKeys } from "../../clients/etcd/difference.ts";
import { toDataLoss } from "./data-loss.ts";

it("the API servers' leases are no loss", () => {
  const state = { value: Buffer.alloc(0), created: 1n, modified: 1n };
  const names = ["peerserverleases/apiserver-a", "masterleases/10.0.0.1", "configmaps/default/new"];
  const now = new Map(names.map((name) => [`/registry/${name}`, state]));
  expect(toDataLoss(compareKeys(new Map(), now))).toMatchObject({ made: ["configmaps/default/new"] });
});
