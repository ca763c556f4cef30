import { expect, test } from "vitest";
import { parseCastle } from "../../../test/fixtures/proxmox-spec.ts";
import { planNewCastle } from "./plan.ts";

test("the plan of a lab that is down creates only the data disks that it has not kept", () => {
  const castle = parseCastle("castle: home\nhypervisor: lab\nstorage: { size: 1GiB }\n");
  const { creates } = planNewCastle(castle, [{ node: "home-worker-1" }]).machines;
  expect(creates.filter(({ address }) => address.startsWith("data_disk."))).toMatchObject([
    { address: "data_disk.home-worker-2" },
  ]);
});
