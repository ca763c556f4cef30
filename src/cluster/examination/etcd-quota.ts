/** The default of --quota-backend-bytes, at which etcd stops accepting writes. */
export const ETCD_QUOTA_BYTES = 2 * 1024 ** 3;
const NEARLY_FULL_SHARE = 0.8;

/** @param bytes the size of the database file */
export function isNearlyFull(bytes: number): boolean {
  return bytes >= ETCD_QUOTA_BYTES * NEARLY_FULL_SHARE;
}
