import { Socket } from "node:net";
import { text } from "node:stream/consumers";
import { expect, it, vi } from "vitest";
import { serveOnLoopback } from "../../../test/fixtures/loopback-server.ts";
import { Dialer } from "./dialer.ts";
import { hostNetwork } from "./host-network.ts";
import { parseUpstreamRules } from "./rules.ts";

const HOST = "git.example.com";
const PUBLIC = "203.0.113.7";
const PROXY = { HTTPS_PROXY: "proxy.invalid:3128" };

/** Resolves and dials nothing. */
function createDialer(addresses: string[], rules = "", env = {}) {
  const network = {
    resolve: vi.fn<typeof hostNetwork.resolve>().mockResolvedValue(addresses),
    dial: vi.fn<typeof hostNetwork.dial>().mockResolvedValue(new Socket()),
    dialProxy: vi.fn<typeof hostNetwork.dialProxy>().mockResolvedValue(new Socket()),
    listNetworks: () => ["198.51.100.9/24", "2001:db8:1::9/64"],
  };
  return { dialer: new Dialer(parseUpstreamRules(rules), env, network), ...network };
}

it.each([
  "0.0.0.0",
  "127.0.0.1",
  "10.1.2.3",
  "100.64.0.1",
  "169.254.1.1",
  "172.31.0.1",
  "192.168.1.1",
  "198.51.100.1",
  "::1",
  "::ffff:7f00:1",
  "fd00::1",
  "fe80::1",
  "2001:db8:1::1",
])("refuses %s unless a rule allows the host", async (address) => {
  for (const env of [{}, PROXY]) {
    const { dialer } = createDialer([address], "", env);
    for (const host of [HOST, address])
      await expect(dialer.connect(host, 443)).rejects.toThrow("not a public host");
  }
  const { dialer, dial } = createDialer([address], "*.example.com");
  await dialer.connect(HOST, 443);
  expect(dial).toHaveBeenCalledWith([address], 443);
});

it("checks the addresses again for each connection", async () => {
  const { dialer, resolve, dial } = createDialer(["10.0.0.1", PUBLIC, "2001:db8:2::1"]);
  expect(await dialer.listPorts(HOST)).toEqual([443, 80, 22]);
  await dialer.connect(HOST, 22);
  resolve.mockResolvedValue(["10.0.0.1"]);
  await expect(dialer.connect(HOST, 22)).rejects.toThrow("not a public host");
  expect(dial.mock.calls).toEqual([[[PUBLIC, "2001:db8:2::1"], 22]]);
});

it("looks up neither denied nor local names", async () => {
  const { dialer, resolve } = createDialer([PUBLIC], `${HOST}:2222=mirror.lan:22, *.com=deny`, PROXY);
  expect(await dialer.listPorts(HOST)).toEqual([2222]);
  await expect(dialer.connect(`${HOST}.`, 443)).rejects.toThrow("denies");
  await expect(dialer.listPorts("example.com")).rejects.toThrow("denies");
  for (const host of ["nas", "a.svc.cluster.local", "127.1"])
    await expect(dialer.listPorts(host)).rejects.toThrow("not a public host");
  expect(resolve).not.toHaveBeenCalled();
});

it("uses the proxy, also for names that the host cannot resolve, except for NO_PROXY", async () => {
  const { dialer, resolve, dialProxy } = createDialer([PUBLIC], "", {
    ...PROXY,
    no_proxy: "ample.com, .example.org",
  });
  await dialer.connect("git.example.org", 443);
  resolve.mockRejectedValue(new Error("ENOTFOUND"));
  await dialer.connect(HOST, 22);
  expect(dialProxy.mock.calls).toEqual([[new URL("http://proxy.invalid:3128"), HOST, 22]]);
});

it("authenticates to a proxy, and keeps the bytes that follow its response", async () => {
  const { server, host } = await serveOnLoopback(() => {});
  server.on("connect", ({ url, headers }, socket) => {
    const status = headers["proxy-authorization"] === `Basic ${btoa("me:p@ss")}` ? 200 : 407;
    socket.end(`HTTP/1.1 ${status} -\r\n\r\n${url}`);
  });
  const dial = (login: string) => hostNetwork.dialProxy(new URL(`http://${login}@${host}`), HOST, 22);
  expect(await text(await dial("me:p%40ss"))).toBe(`${HOST}:22`);
  await expect(dial("me:wrong")).rejects.toThrow(/^the proxy did not open a tunnel \(HTTP 407\)$/);
});

it.each(["a=https://me:secret@b", "a:0", "a=b:65536", "a*", "=b", "a..lan"])(
  "rejects the rule %s without printing it",
  (rule) => {
    expect(() => parseUpstreamRules(`ok,${rule}`)).toThrow(/^entry 2 of CASTLE_LAB_UPSTREAMS is invalid$/);
  },
);
