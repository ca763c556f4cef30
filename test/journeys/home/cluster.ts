import { BlogCastle } from "../../e2e/blog-castle.ts";
import type { CastleCommand } from "../../e2e/castle-command.ts";
import { Upstreams } from "../../fixtures/upstreams.ts";
import type { SharedCluster } from "../shared-cluster.ts";

const NAME = "t-home";
export const FOLDER = `clusters/${NAME}`;
export const INGRESS = "192.168.1.230";
export const FIRST_RELEASE = "first-release.json";

/** Three control planes and two workers on three hosts, with the platform, storage, monitoring, and a published blog. */
export const home: SharedCluster = {
  name: NAME,
  async create(castle) {
    // A lab learns its upstreams when it starts. The scenario that needs them starts them again.
    const upstreams = await Upstreams.start(castle.folder);
    await upstreams.close();
    Object.assign(castle.env, upstreams.env);
    const spec = "storage: { size: 1GiB }\nmonitoring: { prometheus: true, metricsServer: true }\n";
    const blog = await BlogCastle.create(castle, spec);
    await castle.file(FIRST_RELEASE, await blog.publish());
  },
};

export function openBlog(castle: CastleCommand): Promise<BlogCastle> {
  return BlogCastle.on(castle, INGRESS);
}
