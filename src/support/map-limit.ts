/**
 * Maps items with at most `limit` calls in flight, for servers that limit concurrency. Starts no new call after a
 * failure.
 * @returns the results, in the items' order
 */
export async function mapLimit<T, R>(
  items: readonly T[],
  limit: number,
  work: (item: T) => Promise<R>,
): Promise<readonly R[]> {
  const results: R[] = [];
  const waiting = items.entries();
  let isFailed = false;
  const worker = async () => {
    for (const [index, item] of waiting) {
      try {
        results[index] = await work(item);
      } catch (error) {
        isFailed = true;
        throw error;
      }
      if (isFailed) return;
    }
  };
  await Promise.all(Array.from({ length: limit }, worker));
  return results;
}
