import { expect, it } from "vitest";
import { Services } from "../../clients/kubernetes/model/network.ts";
import { selectBackend, selectPort } from "./ports.ts";

it.each([
  [[443, 80, 2019], 80],
  [[22, 8443, 9000], 9000],
  [[33060, 3306], 3306],
  [[], undefined],
])("selects the port to expose from the image's ports %j", (ports, expected) => {
  expect(selectPort(ports)).toBe(expected);
});

it.each([
  [["a-redis tcp 6379", "a-repo http 8081", "a-server http 80"], undefined, "a-server"],
  [["a tcp-postgresql 5432", "a-metrics http 9187"], undefined, undefined],
  [["a http-metrics 8080", "a-webhook https 443"], undefined, undefined],
  [["a http 80", "a-console console 9001"], 9001, "a-console"],
])("selects the HTTP backend, if any, from the Services %j", (lines, wanted, expected) => {
  const services = lines.map((line) => {
    const [service, name, port] = line.split(" ");
    return Services.shape.parse({
      metadata: { name: service, namespace: "a" },
      spec: { ports: [{ name, port: Number(port) }] },
    });
  });
  expect(selectBackend(services, wanted)?.service).toBe(expected);
});
