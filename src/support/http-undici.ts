// Re-exported here because a dynamic import of a bundled CommonJS package has no named exports.
export { Agent, buildConnector, EnvHttpProxyAgent, Pool, request } from "undici";
