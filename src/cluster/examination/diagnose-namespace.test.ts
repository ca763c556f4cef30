import { expect, test } from "vitest";
import { crashed, pod, waiting, warning } from "../../../test/fixtures/examination/application.ts";
import { platformCastle } from "../../../test/fixtures/examination/platform.ts";
import type { ApiCall } from "../../clients/kubernetes/api.ts";
import { diagnoseNamespace } from "./diagnose-namespace.ts";
import type { Manifest } from "../../manifests/read/objects/manifest.ts";

const FORBIDDEN = 403;
const LOGIN = { data: { password: btoa("open sesame") } };
const list = (...objects: readonly Manifest[]) => ({ items: objects.map(({ body }) => body) });

/** @param responses by the path below the namespace; a number is a status */
function diagnoseShop(responses: Readonly<Record<string, unknown>>) {
  const call = async ({ path }: ApiCall) => {
    const body = responses[/namespaces\/shop\/([^?]*)/.exec(path)?.[1] ?? ""] ?? 404;
    return { status: typeof body === "number" ? body : 200, body, warnings: [] };
  };
  return diagnoseNamespace(
    { call },
    { namespace: "shop", castle: platformCastle(), signal: new AbortController().signal },
  );
}

const crash = {
  pods: list(pod(crashed(), { container: { envFrom: [{ secretRef: { name: "login" } }] } })),
  "pods/web-1/log": "starting\nrefused: open sesame\n",
  "secrets/login": LOGIN,
};

test("a crash shows its log without the values of the pod's Secrets", async () => {
  const [found] = await diagnoseShop(crash);
  expect(found?.evidence.slice(1)).toEqual(["log: starting", "log: refused: ***"]);
  expect(found?.command).toBe("castle kubectl -- -n shop logs web-1 -c web");
});

test("a log that cannot be masked is left out", async () => {
  const [found] = await diagnoseShop({ ...crash, "secrets/login": FORBIDDEN });
  expect(found?.evidence.slice(1)).toEqual([expect.stringContaining("could not be read")]);
});

test("a wrong image architecture is detected in the log", async () => {
  const [found] = await diagnoseShop({ ...crash, "pods/web-1/log": "exec /shop: exec format error\n" });
  expect(found?.message).toContain("architecture");
});

const blocked = {
  pods: list(
    pod(waiting("ContainerCreating"), {
      container: {
        env: [{ name: "USER", valueFrom: { secretKeyRef: { name: "login", key: "user" } } }],
        envFrom: [{ configMapRef: { name: "settings" } }, { secretRef: { name: "extra", optional: true } }],
        volumeMounts: [{ name: "tls" }],
      },
      spec: {
        volumes: [
          { name: "tls", secret: { secretName: "tls" } },
          { name: "unused", configMap: { name: "unused" } },
        ],
      },
    }),
  ),
  events: list(
    warning({}, "FailedMount", 'MountVolume.SetUp failed for volume "tls" : secret "tls" not found'),
  ),
};
const complete = { "secrets/login": { data: { user: "" } }, "configmaps/settings": {}, "secrets/tls": {} };

test.each([
  [
    "all that a pod lacks is named at once",
    { "secrets/login": LOGIN },
    [
      "Secret shop/login has no key user",
      "ConfigMap shop/settings does not exist",
      "Secret shop/tls does not exist",
    ],
  ],
  ["an old event does not count", complete, []],
  [
    "without access to Secrets the event counts",
    { ...complete, "secrets/tls": FORBIDDEN },
    ["Secret shop/tls does not exist"],
  ],
])("%s", async (_, responses, messages) => {
  expect((await diagnoseShop({ ...blocked, ...responses })).map(({ message }) => message)).toEqual(messages);
});
