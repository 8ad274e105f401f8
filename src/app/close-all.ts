/** Runs each closing step in turn, even after one has failed. Returns the errors. */
export async function closeAll(closings: readonly (() => Promise<unknown>)[]): Promise<readonly unknown[]> {
  const failures: unknown[] = []
  for (const close of closings) {
    try {
      await close()
    } catch (error) {
      failures.push(error)
    }
  }
  return failures
}
