import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parseCastle } from "../../test/fixtures/proxmox-spec.ts";
import { deriveMac, derivePoolVmId } from "./identity.ts";
import { parseSpec } from "./parse.ts";
import { warnings } from "./warnings.ts";

const LAB = "castle: home\nhypervisor: lab\n";
const PROXMOX = `castle: home
hypervisor: { proxmox: { endpoint: "https://pve.lan:8006", nodes: [pve1, pve2] } }
network: { cidr: 10.0.0.0/16, gateway: 10.0.0.1 }
nodes:
  controlPlanes: { count: 1, from: 10.0.0.11 }
`;
const writePool = (keys: string, rest = "") =>
  `${PROXMOX}  pools:\n    db: { from: 10.0.0.31, names: [a, b], ${keys} }\n${rest}`;
const resolvePool = (keys: string, rest = "") => parseCastle(writePool(keys, rest)).nodes.slice(1);
const resolvePools = (pools: readonly (readonly [string, object])[]) =>
  parseCastle(
    `${PROXMOX}  workers: { count: 3, from: 10.0.0.21 }\n  pools: ${JSON.stringify(Object.fromEntries(pools))}`,
  ).nodes;

function listProblems(text: string): readonly string[] {
  const parsed = parseSpec(text, "castle.yaml");
  return "problems" in parsed
    ? parsed.problems.map(({ line, message, hint }) => `${line}: ${message} | ${hint}`)
    : [];
}

describe("a pool", () => {
  it("derives the same identity in every release", () => {
    const node = parseCastle(`${LAB}nodes: { pools: { db: { nics: [{ vlan: 4 }] } } }`).nodes.at(-1);
    expect(
      [node?.name, node?.vmid, node?.mac, node?.nics[0]?.mac, node?.address, node?.host].join(" "),
    ).toMatchInlineSnapshot(`"home-db-1 30275000 BC:24:11:6E:27:C4 BC:24:11:B5:2C:36 192.168.1.150 pve3"`);
  });

  it("changes no other node when it is added, removed or moved", () => {
    const pool = fc.record(
      {
        name: fc.stringMatching(/^p[a-z0-9]{0,6}$/),
        count: fc.nat(6),
        hosts: fc.shuffledSubarray(["pve1", "pve2"], { minLength: 1 }),
        nics: fc.constant([{ vlan: 40 }]),
      },
      { requiredKeys: ["name", "count"] },
    );
    const edits = fc
      .uniqueArray(pool, { selector: ({ name }) => name, maxLength: 6 })
      .map((pools) =>
        pools.map(({ name, ...keys }, index) => [name, { ...keys, from: `10.0.${index + 1}.1` }] as const),
      )
      .chain((all) => fc.tuple(fc.constant(all), fc.shuffledSubarray(all)));
    fc.assert(
      fc.property(edits, ([all, some]) => {
        const kept = new Set(["controlPlanes", "workers", ...some.map(([name]) => name)]);
        expect(resolvePools(some)).toEqual(resolvePools(all).filter((node) => kept.has(node.pool)));
      }),
      { seed: 1, numRuns: 50 },
    );
  });

  it("takes hosts in turn, and keeps spare names, card addresses and overrides for later", () => {
    expect(resolvePool("hosts: [pve1, pve2], vmIds: { from: 500 }")).toMatchObject([
      { name: "a", role: "worker", address: "10.0.0.31", host: "pve1", vmid: 500 },
      { name: "b", role: "worker", address: "10.0.0.32", host: "pve2", vmid: 501 },
    ]);
    expect(
      resolvePool(
        "count: 1, nics: [{ addresses: [10.4.0.1/24, 10.4.0.2/24] }]",
        "  overrides: { b: { cores: 1 } }",
      ),
    ).toMatchObject([{ name: "a", nics: [{ bridge: "vmbr0", address: "10.4.0.1/24", dhcp: false }] }]);
  });

  it("adds an override's labels, extensions and patches, and replaces the rest", () => {
    const [a, b] = resolvePool(
      "memory: 4GiB, host: pve1, pci: [{ mapping: gpu }], labels: { x: p, y: p }, extensions: [e/pool], patches: [{ machine: {} }]",
      `  patches: { b: [{ machine: {} }] }
  overrides:
    b:
      { memory: 6GiB, host: pve2, pci: [], mac: "02:aa:00:00:00:01", nics: [{ addresses: [10.4.0.9/24] }],
        labels: { y: own }, extensions: [e/own, e/all], patches: [{ machine: {} }] }
talos: { extensions: [e/all] }`,
    );
    expect(a).toMatchObject({
      memory: 4096,
      host: "pve1",
      pci: [{ mapping: "gpu" }],
      nics: [],
      labels: { y: "p" },
    });
    expect(b).toMatchObject({
      memory: 6144,
      pci: [],
      mac: "02:AA:00:00:00:01",
      nics: [{ address: "10.4.0.9/24" }],
      labels: {
        x: "p",
        y: "own",
        "topology.kubernetes.io/region": "home",
        "topology.kubernetes.io/zone": "pve2",
      },
      extensions: ["e/all", "e/pool", "e/own"],
    });
    expect(b?.patches.map(({ origin }) => origin.path[1])).toEqual(["pools", "patches", "overrides"]);
  });

  it.each([
    '["a=1:NoSchedule", "x.lan/b:NoExecute"]',
    "[{ key: a, value: 1, effect: NoSchedule }, { key: x.lan/b, effect: NoExecute }]",
    '{ a: "1:NoSchedule", x.lan/b: NoExecute }',
    '{ a: "1:NoSchedule", x.lan/b: ":NoExecute" }',
  ])("reads the taints %s", (taints) => {
    expect(resolvePool(`taints: ${taints}`)[0]?.taints).toStrictEqual([
      { key: "a", value: "1", effect: "NoSchedule" },
      { key: "x.lan/b", effect: "NoExecute" },
    ]);
  });

  it("reads Proxmox' words, and label values as they are written", () => {
    expect(
      resolvePool("machine: pc, firmware: ovmf, labels: { a: 1.10, b: 007, c: true, d: }")[0],
    ).toMatchObject({
      machine: "i440fx",
      firmware: "uefi",
      labels: { a: "1.10", b: "007", c: "true", d: "" },
    });
  });
});

describe("one mistake causes one error", () => {
  it.each([
    ["count: 3", "has names for only 2 of 3 nodes"],
    ["hosts: [pve1, pve9]", "list pve9 in hypervisor.proxmox.nodes"],
    ["host: pve1, hosts: [pve2]", "both host and hosts"],
    ["cputype: host", "did you mean cpuType?"],
    ["memory: 512MiB", "at least 1GiB"],
    ["disks: [{ size: 1500MiB }]", "whole GiB"],
    ["disks: [{ size: 100G }]", "probably 100GiB"],
    ["pci: [{ mapping: gpu, pcie: true }]", "set nodes.pools.db.machine: q35"],
    ['pci: [{ mapping: "0000:00:02.0" }]', "resource mapping"],
    [`usb: [${"{ mapping: key },".repeat(5)}]`, "at most 4"],
    ["nics: [{ addresses: [10.4.0.1/24] }]", "no address for b"],
    ["nics: [{ addresses: [10.4.0.1/24, 10.4.0.2] }]", "with its prefix"],
    ["nics: [{ addresses: [10.4.0.1/24, 10.4.0.0/24] }]", "network or broadcast"],
    ["nics: [{ addresses: [10.4.0.1/24, 10.4.0.1/25] }]", "an address of a"],
    ["nics: [{ addresses: [10.4.0.1/24, 10.0.0.11/16] }]", "an address of home-cp-1"],
    ["nics: [{ addresses: [10.4.0.1/24, 10.4.0.2/24], dhcp: true }]", "both addresses and dhcp"],
    ['nics: [{ mac: "02:00:00:00:00:01" }]', "set nodes.overrides.b.nics[0].mac"],
    ["labels: { a/b/c: x }", "a/b/c in nodes.pools.db.labels is not a valid name"],
    ["labels: { a: two words }", "at most 63"],
    ["labels: { a: -1 }", "at most 63"],
    ["taints: [a=b]", "KEY=VALUE:EFFECT"],
    ["taints: [{ key: a, efect: NoSchedule }]", "did you mean effect?"],
    ['taints: ["a=1:NoSchedule", "a=2:NoSchedule"]', "a:NoSchedule twice"],
  ])("%s", (keys, expected) => {
    const problems = listProblems(writePool(keys));
    expect(problems).toEqual([expect.stringContaining(expected)]);
    expect(problems[0]).toMatch(/^7: /);
  });

  it.each([
    ["    web: { count: 1 }", "from is missing"],
    ["    web: { count: 2, from: 10.0.0.30 }", "node 1 of pool db"],
    ["    web: { addresses: [10.1.0.1] }", "10.0.0.0/16"],
    ["    web: { names: [b], from: 10.0.1.1 }", "the same as nodes.pools.db.names[1]"],
    ["    web: { names: [home-cp-1], from: 10.0.1.1 }", "a node in nodes.controlPlanes"],
    ["    worker: { count: 0 }", "use nodes.workers"],
    ["    bigOnes: { count: 0 }", "lower-case"],
    ["    __proto__: { count: 0 }", "__proto__ in nodes.pools"],
    [`    ${"x".repeat(57)}: { addresses: [10.0.1.1] }`, "64 characters"],
    [
      `    app: { count: 2, from: 10.0.1.1, vmIds: { from: ${derivePoolVmId("home", "db")} } }`,
      "set nodes.pools.app.vmIds.from",
    ],
    [`  overrides: { a: { mac: "${deriveMac("home", "b").toLowerCase()}" } }`, "which b already has"],
    ['  overrides: { a: { mac: "01:00:00:00:00:01" } }', "unicast"],
    ["  overrides: { home-cp1: { cores: 2 } }", "did you mean home-cp-1?"],
    ["  overrides: { home-cp-1: { memory: 1GiB } }", "for a control plane"],
    ["  overrides: { a: { address: 10.0.0.9 } }", "set addresses in the node's pool"],
    ["  overrides: { a: { host: pve9 } }", "pve1, pve2"],
    ["loadBalancer: { pool: 10.0.0.32-10.0.0.40 }", "node 2 of pool db"],
  ])("%s", (line, expected) => {
    const problems = listProblems(writePool("", line));
    expect(problems).toEqual([expect.stringContaining(expected)]);
    expect(problems[0]).toMatch(/^8: /);
  });

  it.each([
    ["an odd number", "controlPlanes: { names: [a, b, c, d] }"],
    ["at most 1000", "pools: { a: { count: 800 }, b: { count: 800 } }"],
    ["at most 50", `pools: { ${Array.from({ length: 51 }, (_, index) => `p${index}: {}`).join()} }`],
  ])("%s", (expected, nodes) => {
    expect(listProblems(`${LAB}nodes: { ${nodes} }`)).toEqual([expect.stringContaining(expected)]);
  });

  it("two derived MACs that collide", () => {
    expect(listProblems(`${LAB}nodes: { pools: { db: { names: [n6576, n7122] } } }`)).toEqual([
      expect.stringContaining("set nodes.overrides.n7122.mac"),
    ]);
  });
});

it("warns when pinning puts etcd's majority on one host", () => {
  expect(warnings(parseCastle(`${LAB}nodes: { overrides: { home-cp-3: { host: pve1 } } }`))).toMatchObject([
    { id: "quorum-on-one-host", hint: expect.stringContaining("spread them over pve1, pve2, pve3") },
  ]);
});

it("names the settings that have no effect in a lab", () => {
  const pool = "{ cpuType: host, pci: [{ mapping: gpu }], usb: [], extensions: [a/b] }";
  expect(
    warnings(parseCastle(`${LAB}nodes: { pools: { gpu: ${pool} } }\ntalos: { kernelArgs: [quiet] }`)),
  ).toMatchObject([
    { message: expect.stringMatching(/without a\/b$/) },
    { message: expect.stringMatching(/: cpuType, pci, talos.kernelArgs$/) },
  ]);
});
