import { expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { ignoresKernelArgs, withoutVip } from "./config-text.ts";

const CONFIG = `version: v1alpha1
machine:
  type: controlplane
  network:
    hostname: fortress-cp-1
    interfaces:
      - addresses: [192.168.1.211/24]
        vip: { ip: 192.168.1.210 }
      - interface: eth1
cluster:
  apiServer:
    image: registry.k8s.io/kube-apiserver:v1.34.4
---
apiVersion: v1alpha1
kind: VolumeConfig
name: EPHEMERAL
`;

test("withoutVip removes only the VIP from a configuration", () => {
  const [machine, volume] = parseAllDocuments(withoutVip(CONFIG).reveal()).map((one): unknown => one.toJS());
  expect(machine).toEqual({
    version: "v1alpha1",
    machine: {
      type: "controlplane",
      network: {
        hostname: "fortress-cp-1",
        interfaces: [{ addresses: ["192.168.1.211/24"] }, { interface: "eth1" }],
      },
    },
    cluster: { apiServer: { image: "registry.k8s.io/kube-apiserver:v1.34.4" } },
  });
  expect(volume).toEqual({ apiVersion: "v1alpha1", kind: "VolumeConfig", name: "EPHEMERAL" });
});

const install = (rest: string) => `machine: { install: { extraKernelArgs: [net.ifnames=0]${rest} } }\n`;

test("extraKernelArgs count as ignored unless the image has them or grubUseUKICmdline is set", () => {
  expect(ignoresKernelArgs(install(""), [])).toBe(true);
  expect(ignoresKernelArgs(install(""), ["net.ifnames=0"])).toBe(false);
  expect(ignoresKernelArgs(install(", grubUseUKICmdline: true"), [])).toBe(false);
  expect(ignoresKernelArgs(CONFIG, [])).toBe(false);
});
