import { isIP, Socket } from "node:net";
import { networkInterfaces } from "node:os";
import { afterAll } from "vitest";

// The tests' specs have addresses such as 192.168.1.1, which belong to real devices in a developer's network.
// They are unreachable for this process. Names and proxies are not, because some tests download packages.
const allowed = new Set([
  "0.0.0.0",
  ...Object.values(networkInterfaces()).flatMap((card = []) => card.map(({ address }) => address)),
  ...Object.entries(process.env).flatMap(([name, url = ""]) =>
    /proxy$/i.test(name) && URL.canParse(url) ? new URL(url).hostname : [],
  ),
]);
const original: unknown = Reflect.get(Socket.prototype, "connect");

Reflect.set(Socket.prototype, "connect", function (this: Socket, ...args: unknown[]) {
  const [first, second] = args.flat();
  const host = String(first instanceof Object && "host" in first ? first.host : second);
  if (isIP(host) === 0 || host.startsWith("127.") || allowed.has(host))
    return typeof original === "function" && (Reflect.apply(original, this, args) as unknown);
  const error = Object.assign(new Error(`connect ENETUNREACH ${host}`), { code: "ENETUNREACH" });
  setImmediate(() => this.destroy(error));
  return Object.assign(this, { connecting: true });
});

afterAll(() => {
  Reflect.set(Socket.prototype, "connect", original);
});
