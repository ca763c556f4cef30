import { expect, it } from "vitest";
import { z } from "zod";
import { connectedNodes } from "../../../test/fixtures/talos/connected.ts";
import { streamMessages } from "../../../test/fixtures/talos/fake-castle.ts";
import { readBootId } from "./upgrade.ts";

const connect = connectedNodes();
const request = z.object({ path: z.string() });

it("the boot ID changes with every boot, even in a container whose kernel keeps running", async () => {
  const node = { kernel: "93f6bd62-5ae3-4a5d-a44b-6dd1d4e1c3a7", started: 1_204 };
  const client = await connect({
    machine: {
      Read: streamMessages((read) => {
        const stat = `1 (init (1)) S 0 1 1 0 -1 4194560 9 0 0 0 1 2 0 0 20 0 14 0 ${node.started} 1048576 300`;
        const text = request.parse(read).path === "/proc/1/stat" ? stat : node.kernel;
        return [{ bytes: Buffer.from(`${text}\n`) }];
      }),
    },
  });
  const first = await readBootId(client);
  expect(await readBootId(client)).toBe(first);
  node.started = 98_765;
  const second = await readBootId(client);
  node.kernel = "0c1cf5c3-3ae4-4a50-8f6f-32cfa4ae5d5d";
  expect(new Set([first, second, await readBootId(client)]).size).toBe(3);
});
