import { z } from "zod";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { parseJson } from "../../support/json.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import { logLines } from "./logs.ts";

const crashShape = z.object({
  level: z.enum(["fatal", "panic"]),
  msg: z.string(),
  error: z.string().optional(),
});
/** The refusals of etcd 3.6 and 3.5. */
const NEWER_DATA = /version "[\d.]+" is not supported|invalid downgrade/;
/** Enough for one start of etcd and a stack trace. */
const LOG_TAIL_LINES = 200;

export interface EtcdCrash {
  /** In etcd's own words. */
  readonly message: string;
  /** A newer etcd wrote its data, so restarting this one cannot help. */
  readonly hasNewerData: boolean;
}

/** Why etcd last exited. Undefined: the end of etcd's log shows no crash, or it cannot be read. */
export async function readEtcdCrash(
  client: TalosClient,
  settings: CallSettings,
): Promise<EtcdCrash | undefined> {
  const lines = await logLines(client, "etcd", { ...settings, tail: LOG_TAIL_LINES }).catch(ignoreFailure);
  const last = lines?.flatMap((line) => crashShape.safeParse(parseJson(line)).data ?? []).at(-1);
  if (last === undefined) return undefined;
  const message = last.error === undefined ? last.msg : `${last.msg}: ${last.error}`;
  return {
    message,
    hasNewerData: NEWER_DATA.test(message),
  };
}
