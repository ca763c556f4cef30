import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { run } from "../../src/support/run.ts";
import {
  CONFIG_MAP,
  createChart,
  createChartFile,
  createObject,
  openCharts,
  selectChart,
} from "../fixtures/charts.ts";
import { writeFolder } from "../fixtures/doctor-files.ts";
import { part } from "../fixtures/parts.ts";
import { openRegistry } from "../fixtures/registry.ts";
import { asMapping, asText } from "../../src/spec/config-tree.ts";

const VERSIONS = ["1.0.0", "1.2.0+a", "2.0.0-rc.1"];
const rendered = (version: string) => ({ objects: [{ data: { version } }] });

async function packageCharts() {
  const cwd = writeFolder(createChart(`${CONFIG_MAP}  version: {{ .Chart.Version }}`));
  const helm = async (line: string) => run(await part("helm"), line.split(" "), { cwd, env: { HOME: cwd } });
  for (const version of VERSIONS) await helm(`package charts/app --version=${version}`);
  return { cwd, helm };
}

async function serve(listener: RequestListener) {
  const requests: unknown[] = [];
  const server = createServer(listener)
    .on("request", ({ url }) => requests.push(url))
    .listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${asText(asMapping(server.address())["port"])}`, requests };
}

function from(url: string, version: string) {
  const spec = selectChart({ chart: "app", version, sourceRef: { kind: "HelmRepository", name: "r" } });
  return [{}, spec, [createObject("HelmRepository", "r", { spec: { url } })]] as const;
}

test.each(["repo index .", "repo index . --json"])(
  "downloads and caches from the result of helm %s",
  async (command) => {
    const { cwd, helm } = await packageCharts();
    await helm(command);
    const { url, requests } = await serve((request, response) =>
      response.end(readFileSync(join(cwd, basename(request.url ?? "")))),
    );
    const cache = writeFolder({});
    const { render } = openCharts({ cache, offline: false });
    expect(await render(...from(url, "1.0.0"))).toMatchObject(rendered("1.0.0"));
    expect(await render(...from(url, ">=1.0, <3"))).toMatchObject(rendered("1.2.0+a"));
    expect(await render(...from(url, "9.0.0"))).toMatchObject({ isRejected: true });

    const dependencies = [{ name: "app", version: "1.x", repository: url }];
    const wrapper = createChart("", {
      "Chart.yaml": createChartFile("wrapper", { dependencies }),
      "Chart.lock": "dependencies: [{name: app, version: 1.0.0}]",
    });
    expect(await openCharts({ cache, offline: false }).render(wrapper)).toMatchObject(rendered("1.0.0"));
    const offline = openCharts({ cache });
    expect(await offline.render(...from(url, ">=1.0, <3"))).toMatchObject(rendered("1.2.0+a"));
    expect(await offline.render(...from(url, "2.0.0-rc.1"))).toMatchObject({ isRejected: false });
    expect(requests).toEqual(["/index.yaml", "/app-1.0.0.tgz", "/app-1.2.0+a.tgz"]);
  },
);

test("pulls from a registry by tag, range, and digest", async () => {
  const { helm } = await packageCharts();
  const registry = await openRegistry();
  onTestFinished(() => registry.close());
  const url = `oci://${registry.host}/charts`;
  for (const version of VERSIONS) await helm(`push app-${version}.tgz ${url} --plain-http`);
  const { render } = openCharts({ offline: false });
  const pull = (ref: object) =>
    render({}, { chartRef: { kind: "OCIRepository", name: "r" } }, [
      createObject("OCIRepository", "r", { spec: { url: `${url}/app`, ref } }),
    ]);
  expect(await pull({ tag: "1.0.0" })).toMatchObject(rendered("1.0.0"));
  expect(await pull({ semver: ">=1.0.0-0", semverFilter: "rc" })).toMatchObject(rendered("2.0.0-rc.1"));
  expect(await pull({ tag: "x", digest: await registry.client.digest("charts/app", "1.0.0") })).toMatchObject(
    rendered("1.0.0"),
  );
  expect(await pull({ tag: "9.0.0" })).toHaveProperty("failure");
  const [files, { chart }, sources] = from(url, "1.x");
  const objects = [...sources, createObject("HelmChart", "c", chart)];
  expect(await render(files, { chartRef: { kind: "HelmChart", name: "c" } }, objects)).toMatchObject(
    rendered("1.2.0+a"),
  );
});

test("asks a broken host once", async () => {
  const { url, requests } = await serve(({ socket }) => socket.destroy());
  const { render } = openCharts({ offline: false });
  for (const result of await Promise.all(
    ["a", "b", "c"].map((path) => render(...from(`${url}/${path}`, "1.0.0"))),
  ))
    expect(result).toEqual({
      failure: expect.stringContaining("cannot download from 127.0.0.1"),
      isRejected: false,
    });
  expect(requests).toHaveLength(1);
});

test("refuses a large download", async () => {
  const index = "entries: {app: [{version: 1.0.0, urls: [a.tgz]}]}";
  const { url } = await serve((request, response) =>
    response.end(request.url === "/a.tgz" ? Buffer.alloc(21e6) : index),
  );
  expect(await openCharts({ offline: false }).render(...from(url, "1.0.0"))).toHaveProperty(
    "failure",
    expect.stringContaining("larger than"),
  );
});
