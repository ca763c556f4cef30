import { describe, expect, it, test } from "vitest";
import { AT } from "../../../test/fixtures/examination/healthy.ts";
import {
  withFields,
  withNodeState,
  object,
  platformDoctorInput,
} from "../../../test/fixtures/examination/platform.ts";
import {
  type FaultyObject,
  fittingTls,
  foreignTls,
  route,
} from "../../../test/fixtures/examination/faulty-objects.ts";
import { diagnose } from "../../../test/fixtures/examination/diagnose.ts";

describe("each rule for a site reports its ID and object, and no other finding", () => {
  it.each<FaultyObject>([
    [
      "service-pods: Service site-blog/lost",
      {
        objects: (healthy) => [
          ...healthy,
          object({
            kind: "Service",
            name: "lost",
            namespace: "site-blog",
            spec: { selector: { app: "wob" }, ports: [{ port: 80 }] },
          }),
        ],
      },
      "selector matches no pod",
    ],
    [
      "service-target-port: Service site-blog/web",
      {
        examination: withNodeState("fortress-worker-1", () => ({
          sockets: [{ pod: "site-blog/web-1", address: "0.0.0.0", port: 80 }],
        })),
      },
      "which has no listener",
    ],
    [
      "service-target-port: Service site-blog/web",
      {
        examination: withNodeState("fortress-worker-1", () => ({
          sockets: [{ pod: "site-blog/web-1", address: "127.0.0.1", port: 8080 }],
        })),
      },
      "which has no listener",
    ],
    [
      "service-target-port: Service site-blog/web",
      {
        objects: withFields("EndpointSlice", "web-a", {
          ports: [],
          endpoints: [
            {
              addresses: ["10.244.3.4"],
              nodeName: "fortress-worker-1",
              targetRef: { kind: "Pod", name: "web-1" },
            },
          ],
          metadata: { labels: { "kubernetes.io/service-name": "web" } },
        }),
      },
      "which Pod site-blog/web-1 does not declare",
    ],
    [
      "certificate-stuck: Certificate site-blog/web",
      {
        objects: withFields("Certificate", "web", {
          status: {
            conditions: [{ type: "Issuing", status: "False", message: "connection refused" }],
            lastFailureTime: "2026-01-02T03:04:05Z",
          },
        }),
      },
      "connection refused",
    ],
    [
      "certificate-name: Secret site-blog/web-tls",
      { objects: (healthy) => [...healthy, foreignTls, route] },
      "it is for other.example",
    ],
    [
      "certificate-expiry: Secret site-blog/web-tls",
      {
        objects: (healthy) => [...healthy, fittingTls, route],
        examination: () => ({ at: new Date(Date.now() + 80 * 86_400_000) }),
      },
      "expires in",
    ],
    [
      "static-tag: Deployment site-blog/web",
      {
        objects: withFields("Deployment", "web", {
          spec: {
            template: {
              metadata: { labels: { app: "web" } },
              spec: {
                containers: [{ name: "web", image: "nginx:latest", ports: [{ containerPort: 8080 }] }],
              },
            },
          },
        }),
      },
      "nginx:latest",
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

test.each([
  [0, 60, 8080],
  [1, 180, 8080],
  [1, 60, 80],
])("%i findings where a pod of %i s has not opened port 8080, and declares %i", (count, seconds, port) => {
  const input = platformDoctorInput({
    examination: withNodeState("fortress-worker-1", () => ({
      sockets: [{ pod: "site-blog/web-1", address: "::", port: 9090 }],
    })),
    objects: withFields("Pod", "web-1", {
      spec: {
        nodeName: "fortress-worker-1",
        containers: [{ name: "web", image: "castle.local/placeholder:v1", ports: [{ containerPort: port }] }],
      },
      status: {
        podIP: "10.244.3.4",
        startTime: new Date(AT.getTime() - seconds * 1000).toISOString(),
        conditions: [{ type: "Ready", status: "True" }],
      },
    }),
  });
  expect(diagnose(input)).toHaveLength(count);
});

test("a wrong port is traced hop by hop, and the suggested command fixes it", () => {
  const [found] = diagnose(
    platformDoctorInput({
      examination: withNodeState("fortress-worker-1", () => ({
        sockets: [{ pod: "site-blog/web-1", address: "0.0.0.0", port: 80 }],
      })),
    }),
  );
  expect(found?.evidence).toEqual([
    "LoadBalancer 192.168.1.230:80 → Service site-blog/web: port 80, targetPort 8080",
    "→ EndpointSlice site-blog/web-a: 10.244.3.4:8080",
    "→ Pod site-blog/web-1 on fortress-worker-1: listens on 80",
  ]);
  expect(found?.command).toBe(
    `castle kubectl -- -n site-blog patch service web --type=json -p '[{"op":"replace","path":"/spec/ports/0/targetPort","value":80}]'`,
  );
});
