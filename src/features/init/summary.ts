import { isRemote, nameUrlValue } from "../../spec/template.ts";
import type { Answers } from "./questions.ts";

/** How the new cluster is protected, and what the owner still has to do for that. */
export function describeProtection({ place, receiver, url, isIdentitySaved }: Answers): readonly string[] {
  const lines = [
    isIdentitySaved === true && "Your copy of the identity is correct.",
    isRemote(place)
      ? `The cluster will back itself up to ${place} every night at 03:00 UTC.`
      : "No backup is scheduled, because that needs SFTP or S3. Run castle backup yourself.",
    place?.startsWith("s3://") === true &&
      "Before castle up, export AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and for your own server AWS_ENDPOINT_URL_S3.",
    isRemote(place) &&
      (receiver === undefined
        ? "Nobody is notified if that fails."
        : `A failure is sent to ${receiver}. After castle up, test that: castle alerts test`),
    receiver !== undefined &&
      url === undefined &&
      `First store its URL: castle secrets set ${nameUrlValue(receiver)} < FILE`,
    "To protect your data, see docs/tasks/protect-data.md",
  ];
  return lines.filter((line) => line !== false);
}
