import { describe, expect, it } from "vitest";
import {
  INGRESS,
  withFields,
  withNodeState,
  object,
  platformDoctorInput,
  platformExamination,
} from "../../../test/fixtures/examination/platform.ts";
import {
  type FaultyObject,
  holders,
  exclude,
  shut,
  stranger,
} from "../../../test/fixtures/examination/faulty-objects.ts";
import { IGNORES_EXCLUSION } from "../../manifests/platform/metallb-workloads.ts";
import type { Examination } from "./examination.ts";
import { judgeHealth } from "./health.ts";
import { listBlindSpots } from "./diagnose.ts";
import { apiAddress } from "../../spec/control-planes.ts";
import { diagnose, findUndiagnosed } from "../../../test/fixtures/examination/diagnose.ts";

describe("each rule for the network reports its ID and object, and no other finding", () => {
  it.each<FaultyObject>([
    [
      "address-conflict: fortress-worker-1 192.168.1.214",
      { examination: holders("192.168.1.214", [stranger, "BC:24:11:00:00:01"]) },
      "2 machines use it",
    ],
    [
      "address-conflict: Service site-blog/web 192.168.1.230",
      { examination: holders(INGRESS, [stranger, "BC:24:11:00:00:01"]) },
      stranger,
    ],
    [
      "stale-neighbour: fortress-cp-3",
      {
        examination: withNodeState("fortress-cp-3", () => ({
          neighbours: [{ address: INGRESS, mac: stranger, permanent: true }],
        })),
      },
      "Service site-blog/web at 192.168.1.230",
    ],
    ["pool-clash: 192.168.1.231", { examination: holders("192.168.1.231", [stranger]) }, stranger],
    [
      "pool-clash: IPAddressPool metallb-system/castle",
      {
        objects: withFields("IPAddressPool", "castle", {
          spec: { addresses: ["192.168.1.212/32", "192.168.1.230-192.168.1.239"] },
        }),
      },
      "belongs to fortress-cp-2",
    ],
    [
      "load-balancer-address: Service site-blog/far",
      {
        objects: (healthy) => [
          ...healthy,
          object({
            kind: "Service",
            name: "far",
            namespace: "site-blog",
            spec: { type: "LoadBalancer", ports: [] },
          }),
          object({
            kind: "Event",
            name: "e",
            namespace: "site-blog",
            reason: "AllocationFailed",
            message: "10.9.9.9 is not allowed in config",
            involvedObject: { kind: "Service", name: "far", namespace: "site-blog" },
          }),
        ],
      },
      "10.9.9.9 is not allowed",
    ],
    [
      "load-balancer-silent: Node fortress-worker-1",
      { examination: holders(INGRESS, []), objects: exclude("fortress-worker-1") },
      "excluded from external load balancers",
    ],
    [
      // The speakers of a castle without workers pass over the label.
      "load-balancer-silent: Service site-blog/web",
      {
        examination: holders(INGRESS, []),
        objects: (healthy) =>
          withFields("Pod", "speaker-1", {
            spec: { nodeName: "fortress-worker-1", containers: [{ args: [IGNORES_EXCLUSION] }] },
          })(exclude("fortress-worker-1")(healthy)),
      },
      "although the MetalLB speakers are running",
    ],
    [
      "load-balancer-silent: Service site-blog/web",
      {
        examination: holders(INGRESS, []),
        objects: withFields("L2Advertisement", "castle", { spec: { ipAddressPools: ["other"] } }),
      },
      "no L2Advertisement lists",
    ],
    [
      "load-balancer-silent: Service site-blog/web",
      {
        examination: holders(INGRESS, []),
        objects: (healthy) => healthy.filter(({ name }) => name !== "speaker-1"),
      },
      "no MetalLB speaker is ready on fortress-worker-1",
    ],
    [
      "service-rules: Service site-blog/web",
      {
        examination: shut(INGRESS, 80),
      },
      "fortress-worker-1 does not forward connections for 192.168.1.230:80",
    ],
    [
      // Without a listener it is no node's fault.
      "service-target-port: Service site-blog/web",
      {
        examination: (healthy) => ({
          ...shut(INGRESS, 80)(healthy),
          ...withNodeState("fortress-worker-1", () => ({
            sockets: [{ pod: "site-blog/web-1", address: "::", port: 9090 }],
          }))(healthy),
        }),
      },
      "no listener",
    ],
    [
      "site-name: blog.fortress.lan",
      {
        examination: ({ lan }) =>
          lan.unreachable === undefined
            ? { lan: { ...lan, names: lan.names.map((name) => ({ ...name, addresses: ["192.168.1.99"] })) } }
            : {},
      },
      "resolves to 192.168.1.99",
    ],
  ])("%s", (name, change, words) => {
    const found = diagnose(platformDoctorInput(change));
    expect(found.map(({ disease, object }) => `${disease}: ${object}`)).toEqual([name]);
    expect(found[0]?.message).toContain(words);
    expect(found[0]?.evidence.length).toBeGreaterThan(0);
    expect(found[0]?.fix).toBeTruthy();
    expect(found[0]?.command).toBeTruthy();
  });
});

const outside = (healthy: Examination): Partial<Examination> =>
  healthy.lan.unreachable === undefined ? { lan: { ...healthy.lan, holders: undefined } } : {};
/** The address of the site takes no connection, and the reason is out of reach. */
const mute = (healthy: Examination): Partial<Examination> => {
  const { lan } = { ...healthy, ...shut(INGRESS, 80)(healthy) };
  return lan.unreachable === undefined
    ? {
        lan: {
          ...lan,
          holders: undefined,
          exposedPorts: lan.exposedPorts.filter(({ refused }) => refused !== undefined),
        },
      }
    : {};
};

const late = ({ lan }: Examination): Partial<Examination> =>
  lan.unreachable === undefined ? { lan: { ...lan, holders: undefined, arpError: "no answer in time" } } : {};

const pool = (...addresses: readonly string[]) =>
  withFields("IPAddressPool", "castle", {
    spec: { addresses: [...addresses, "192.168.1.230-192.168.1.239"] },
  });

describe("from a machine outside the cluster's network", () => {
  it("a healthy cluster has no findings, and what cannot be checked is reported once", () => {
    const input = platformDoctorInput({ examination: outside });
    expect([diagnose(input), findUndiagnosed(input)]).toEqual([[], []]);
    expect(listBlindSpots(input)).toHaveLength(1);
    expect(listBlindSpots(input)[0]).toContain("stale-neighbour");
    expect(listBlindSpots(platformDoctorInput())).toEqual([]);
    expect(judgeHealth(platformExamination({ examination: outside })).healthy).toBe(true);
  });

  it("a failed probe makes the result unknown, not healthy", () => {
    const input = platformDoctorInput({ examination: late });
    expect(findUndiagnosed(input)).toContainEqual({ disease: "pool-clash", reason: "no answer in time" });
    expect(listBlindSpots(input)).toEqual([]);
  });

  const second = object({
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    name: "second",
    namespace: "metallb-system",
    spec: { addresses: ["192.168.1.235/32"] },
  });
  const unreachable = "load-balancer-silent: Service site-blog/web";

  it.each<FaultyObject>([
    [
      "pool-clash: IPAddressPool metallb-system/castle",
      { objects: pool("192.168.1.212/32") },
      "belongs to fortress-cp-2",
    ],
    [
      "pool-clash: IPAddressPool metallb-system/castle",
      { objects: pool("192.168.1.210/32") },
      "belongs to the VIP",
    ],
    [
      "pool-clash: IPAddressPool metallb-system/castle",
      { objects: pool("192.168.1.1/32") },
      "belongs to the gateway",
    ],
    [
      "pool-clash: IPAddressPool metallb-system/castle",
      { objects: (healthy) => [...healthy, second] },
      "overlaps with",
    ],
    [
      unreachable,
      {
        examination: mute,
        objects: withFields("L2Advertisement", "castle", { spec: { ipAddressPools: ["other"] } }),
      },
      "no L2Advertisement lists",
    ],
    [
      "load-balancer-silent: Node fortress-worker-1",
      { examination: mute, objects: exclude("fortress-worker-1") },
      "excluded from external load balancers",
    ],
    [
      unreachable,
      { examination: mute, objects: (healthy) => healthy.filter(({ name }) => name !== "speaker-1") },
      "no MetalLB speaker is ready",
    ],
  ])("%s is still detected", (name, change, words) => {
    const found = diagnose(platformDoctorInput({ examination: outside, ...change }));
    expect(found.map(({ disease, object }) => `${disease}: ${object}`)).toEqual([name]);
    expect(found[0]?.message).toContain(words);
  });

  it("an address that accepts no connection is not reported if all pods that serve it are running", () => {
    expect(diagnose(platformDoctorInput({ examination: mute }))).toEqual([]);
  });
});

/** A control plane's own neighbor table names a holder of an address. */
function sendsTo(address: string, mac: string) {
  return (healthy: Examination) => ({
    ...withNodeState("fortress-cp-3", () => ({ neighbours: [{ address, mac, permanent: false }] }))(healthy),
    ...(healthy.lan.unreachable === undefined ? { lan: { ...healthy.lan, oneHolder: true as const } } : {}),
  });
}

describe("if ARP shows only one of several holders of an address", () => {
  const CP2 = "192.168.1.212";
  it("the other holder is found in a node's neighbor table", () => {
    const found = diagnose(platformDoctorInput({ examination: sendsTo(CP2, stranger) }));
    expect(found.map(({ disease, object }) => `${disease}: ${object}`)).toEqual([
      `address-conflict: fortress-cp-2 ${CP2}`,
    ]);
  });

  it("a former holder that no longer has the address is a stale neighbor, not a conflict", () => {
    const { nodes, network } = platformExamination().castle;
    const found = diagnose(
      platformDoctorInput({ examination: sendsTo(apiAddress({ network, nodes }), nodes[1]?.mac ?? "") }),
    );
    expect(found.map(({ disease }) => disease)).toEqual(["stale-neighbour"]);
  });
});

it("the node that holds the VIP may still have a neighbor entry for the previous holder", () => {
  const { nodes, network } = platformExamination().castle;
  const neighbours = [
    { address: apiAddress({ network, nodes }), mac: nodes[1]?.mac ?? "", permanent: false },
  ];
  const diagnoseOn = (node: string) =>
    diagnose(platformDoctorInput({ examination: withNodeState(node, () => ({ neighbours })) }));
  expect(diagnoseOn("fortress-cp-1")).toEqual([]);
  expect(diagnoseOn("fortress-cp-3")).toMatchObject([{ disease: "stale-neighbour" }]);
});

const examine = (provider: "cilium" | "external", isOpen: boolean) => (healthy: Examination) => {
  const unreachable = { ...healthy, ...holders(INGRESS, [])(healthy) };
  const castle = { ...healthy.castle, loadBalancer: { provider } };
  const unprobed = { ...unreachable, lan: { ...unreachable.lan, exposedPorts: [] } };
  return { ...unreachable, ...(isOpen ? {} : shut(INGRESS, 80)(unprobed)), castle };
};

describe("with another load balancer than MetalLB, and no ARP reply for its address", () => {
  it.each([
    ["cilium", "cilium-l2announce"],
    ["external", "your load balancer"],
  ] as const)("the advice is for %s", (provider, advice) => {
    const found = JSON.stringify(diagnose(platformDoctorInput({ examination: examine(provider, false) })));
    expect(found).toContain(advice);
    expect(found).not.toMatch(/metallb/i);
  });

  it("a routed address that takes connections is healthy", () => {
    const examination = examine("external", true);
    expect(diagnose(platformDoctorInput({ examination }))).toEqual([]);
    const { checks } = judgeHealth(examination(platformExamination()));
    expect(checks.find(({ id }) => id === "load-balancers")?.verdict).toBe("healthy");
  });
});
