import { describe, expect, it } from "vitest";
import { fortress, fortressNode, fortressOnProxmox } from "../../../test/fixtures/talos/castle.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { getAt } from "../../spec/config-tree.ts";
import { labEnvironment, PROXMOX_ENVIRONMENT as proxmox } from "./node-environment.ts";
import { callOwnApiServer } from "./config-text.ts";
import { buildPatches } from "./patches.ts";

const lab = labEnvironment({ registry: "http://192.168.1.1:5000", discovery: "http://192.168.1.1:3000" });
const controlPlane = fortressNode("controlplane", 1);
const worker = fortressNode("worker", 1);

const machineNetwork = (patch: unknown) => getAt(patch, "machine.network");

function ours(castle: Castle, node: CastleNode, environment = lab) {
  return buildPatches(castle, node, environment)[0];
}

describe("patches", () => {
  it("point a control plane's controllers at its own API server, unless the user overrides that", () => {
    const [own] = buildPatches(fortress, controlPlane, lab);
    const config = JSON.stringify(own);
    expect(callOwnApiServer(config)).toBe(true);
    expect(callOwnApiServer(config.replace("https://127.0.0.1:6443", "https://192.168.1.210:6443"))).toBe(
      false,
    );
  });

  it("configure a control plane in a lab", () => {
    expect(buildPatches(fortress, controlPlane, lab)).toMatchInlineSnapshot(`
      [
        {
          "cluster": {
            "apiServer": {
              "certSANs": [
                "127.0.0.1",
                "192.168.1.211",
              ],
              "extraArgs": {
                "shutdown-watch-termination-grace-period": "10s",
              },
            },
            "controllerManager": {
              "extraArgs": {
                "authentication-skip-lookup": "true",
                "kube-api-burst": "200",
                "kube-api-qps": "100",
                "master": "https://127.0.0.1:6443",
              },
            },
            "discovery": {
              "enabled": true,
              "registries": {
                "kubernetes": {
                  "disabled": true,
                },
                "service": {
                  "disabled": false,
                  "endpoint": "http://192.168.1.1:3000",
                },
              },
            },
            "etcd": {
              "advertisedSubnets": [
                "192.168.1.211/32",
              ],
            },
            "scheduler": {
              "extraArgs": {
                "authentication-skip-lookup": "true",
                "master": "https://127.0.0.1:6443",
              },
            },
          },
          "machine": {
            "certSANs": [
              "127.0.0.1",
              "192.168.1.210",
            ],
            "install": {
              "image": "installer:v1.11.5",
            },
            "kubelet": {
              "extraConfig": {
                "evictionHard": {
                  "imagefs.available": "512Mi",
                  "memory.available": "64Mi",
                  "nodefs.available": "512Mi",
                  "nodefs.inodesFree": "1%",
                },
                "failCgroupV1": false,
                "httpCheckFrequency": "1s",
                "imageGCHighThresholdPercent": 100,
              },
              "nodeIP": {
                "validSubnets": [
                  "192.168.1.211/32",
                ],
              },
            },
            "network": {
              "hostname": "fortress-cp-1",
              "interfaces": [
                {
                  "addresses": [
                    "192.168.1.211/24",
                  ],
                  "deviceSelector": {
                    "hardwareAddr": "bc:24:11:00:00:d3",
                  },
                  "dhcp": false,
                  "routes": [
                    {
                      "gateway": "192.168.1.1",
                      "network": "0.0.0.0/0",
                    },
                  ],
                  "vip": {
                    "ip": "192.168.1.210",
                  },
                },
              ],
              "nameservers": [
                "192.168.1.1",
              ],
            },
            "registries": {
              "mirrors": {
                "*": {
                  "endpoints": [
                    "http://192.168.1.1:5000",
                  ],
                },
              },
            },
            "time": {
              "disabled": true,
            },
          },
        },
      ]
    `);
  });

  it("give workers no VIP and no API server settings", () => {
    const patch = ours(fortress, worker);
    expect(JSON.stringify(patch)).not.toContain("192.168.1.210");
    expect(patch).not.toHaveProperty("cluster.apiServer");
    expect(patch).not.toHaveProperty("cluster.controllerManager");
  });

  it("run vip-warden only on control planes", () => {
    const castle = { ...fortress, network: { ...fortress.network, vipWarden: "castle.local/vip-warden:v1" } };
    expect(ours(castle, controlPlane)).toMatchObject({
      machine: {
        pods: [
          {
            metadata: { name: "vip-warden", namespace: "kube-system" },
            spec: {
              hostNetwork: true,
              containers: [
                {
                  image: "castle.local/vip-warden:v1",
                  args: ["--vip=192.168.1.210:6443", "--certificates=/certificates"],
                },
              ],
            },
          },
        ],
      },
    });
    expect(ours(castle, worker)).not.toHaveProperty("machine.pods");
    expect(ours(fortress, controlPlane)).not.toHaveProperty("machine.pods");
  });

  it("install on Proxmox, from the factory, and leave the kubelet's thresholds and the clock alone", () => {
    const patch = ours(fortressOnProxmox, controlPlane, proxmox);
    expect(patch).toMatchObject({
      machine: {
        install: {
          disk: "/dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_drive-scsi0",
          image:
            "factory.talos.dev/nocloud-installer/376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba:v1.11.5",
          wipe: false,
        },
        kubelet: { extraConfig: { httpCheckFrequency: "1s" } },
      },
    });
    expect(patch).not.toHaveProperty("machine.time");
    expect(patch).not.toHaveProperty("machine.registries");
    expect(patch).not.toHaveProperty("machine.kubelet.extraConfig.evictionHard");
  });

  it("configure a lab's virtual machine as on Proxmox, but with the lab's services", () => {
    const vm = ours(fortress, { ...worker, driver: "qemu" });
    const onProxmox = ours(fortressOnProxmox, worker, proxmox);
    for (const path of ["machine.install", "machine.kubelet", "machine.network"])
      expect(getAt(vm, path)).toEqual(getAt(onProxmox, path));
    expect(getAt(vm, "machine.time")).toEqual({ servers: ["192.168.1.1"] });
    expect(getAt(vm, "machine.registries")).toEqual(getAt(ours(fortress, worker), "machine.registries"));
  });

  it("describe the card in the same way on Proxmox as in a lab", () => {
    const inLab = ours(fortress, worker);
    expect(inLab).toHaveProperty("machine.network.interfaces");
    expect(ours(fortressOnProxmox, worker, proxmox)).toMatchObject({
      machine: { network: machineNetwork(inLab) },
    });
  });

  it("use the spec's time servers even if the environment has none", () => {
    const castle = { ...fortress, network: { ...fortress.network, ntp: ["192.168.1.2"] } };
    expect(ours(castle, worker)).toMatchObject({ machine: { time: { servers: ["192.168.1.2"] } } });
  });

  it.each([
    ["the spec's", "https://discovery.lan/", "https://discovery.lan/"],
    ["the environment's", undefined, "http://192.168.1.1:3000"],
  ])("name %s discovery service", (_whose, discovery, endpoint) => {
    const talos = { ...fortress.talos, ...(discovery === undefined ? {} : { discovery }) };
    expect(ours({ ...fortress, talos }, worker)).toMatchObject({
      cluster: {
        discovery: { enabled: true, registries: { kubernetes: { disabled: true }, service: { endpoint } } },
      },
    });
  });

  it("keep Talos' public discovery service if no other is configured", () => {
    expect(ours(fortressOnProxmox, worker, proxmox)).toMatchObject({
      cluster: { discovery: { registries: { service: { disabled: false } } } },
    });
  });

  it("turn discovery off", () => {
    const castle = { ...fortress, talos: { ...fortress.talos, discovery: "off" } };
    expect(ours(castle, worker)).toHaveProperty("cluster.discovery", { enabled: false });
  });

  it("expose the control planes' metrics only if Prometheus is enabled", () => {
    const gitops = { repository: "https://git.lan/k8s.git", branch: "main", path: "clusters/fortress" };
    const monitored = { ...fortress, gitops, monitoring: { prometheus: true, grafana: false } };
    const shown = {
      cluster: {
        controllerManager: { extraArgs: { "bind-address": "0.0.0.0" } },
        etcd: { extraArgs: { "listen-metrics-urls": "http://192.168.1.211:2381" } },
        scheduler: { extraArgs: { "bind-address": "0.0.0.0" } },
      },
      machine: {
        features: {
          kubernetesTalosAPIAccess: {
            allowedKubernetesNamespaces: ["monitoring"],
            allowedRoles: ["os:reader"],
          },
        },
      },
    };
    expect(ours(monitored, controlPlane)).toMatchObject(shown);
    for (const patch of [ours(fortress, controlPlane), ours(monitored, worker)]) {
      expect(patch).not.toHaveProperty("cluster.etcd.extraArgs");
      expect(patch).not.toHaveProperty("machine.features");
      expect(patch).not.toHaveProperty(["cluster", "controllerManager", "extraArgs", "bind-address"]);
    }
  });

  it("end with the user's patches, cluster-wide first and node-specific last", () => {
    const castle = {
      ...fortress,
      talos: {
        ...fortress.talos,
        patches: [{ content: { machine: { sysctls: { a: "1" } } }, origin: { path: [] } }],
      },
    };
    const node = {
      ...worker,
      patches: [{ content: { machine: { sysctls: { a: "2" } } }, origin: { path: [] } }],
    };
    expect(buildPatches(castle, node, lab).slice(1)).toEqual(
      [...castle.talos.patches, ...node.patches].map(({ content }) => content),
    );
  });

  it("do not depend on the order of the environment's mirrors", () => {
    const mirrors = Object.fromEntries(Object.entries(lab.mirrors).reverse());
    expect(JSON.stringify(buildPatches(fortress, worker, { ...lab, mirrors }))).toBe(
      JSON.stringify(buildPatches(fortress, worker, lab)),
    );
  });
});
