import { expect, test } from "vitest";
import { mapPodEndpoint } from "./pod-endpoint.ts";

const relays = { open: async ({ port }: { port: number }) => `10.5.0.1:${port}` };

test.each([
  ["http://127.0.0.1:8333", false, "", "http://10.5.0.1:8333"],
  ["https://localhost/s3", true, "*=deny", "https://10.5.0.1/s3"],
  ["http://[::1]:9000", true, "", "http://10.5.0.1:9000"],
  ["https://127.example.com", true, "", "https://127.example.com"],
  ["http://nas.test:9000", true, "nas.test:9000", "http://nas.test:9000"],
])("pods reach %s", async (endpoint, internet, upstreams, expected) => {
  expect(await mapPodEndpoint(endpoint, { internet, upstreams }, relays)).toBe(expected);
});

test.each([
  ["http://192.0.2.5:9000", true, "", "only by name"],
  ["https://s3.example.com", "images", "", "no internet access"],
  ["https://s3.example.com", true, "*=deny", "does not allow"],
  ["https://s3.example.com:9000", true, "", "does not allow"],
  ["https://nas.test", true, "", "does not allow"],
] as const)(
  "%s is refused with internet %s and rules '%s'",
  async (endpoint, internet, upstreams, reason) => {
    await expect(mapPodEndpoint(endpoint, { internet, upstreams }, relays)).rejects.toThrow(reason);
  },
);
