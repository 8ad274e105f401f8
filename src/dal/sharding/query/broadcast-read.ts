import type { Cluster } from '../../runtime/cluster.ts'
import type { Connection } from '../../runtime/connection.ts'
import { isOutage } from '../../runtime/server-health.ts'

/**
 * Runs a read of only broadcast tables in the first source that answers. A source whose layout check fails or is overdue is
 * asked last, because it may only be slow, or have a replica. If no source answers, the first error is thrown.
 */
export async function readAnyCopy<Result>(
  cluster: Cluster,
  connection: Connection,
  read: (source: number) => Promise<Result>,
): Promise<Result> {
  const { interruptions } = connection
  const order = [...cluster.sources.keys()]
  let firstError: unknown

  for (const [at, source] of order.entries()) {
    const check = at < cluster.sources.length ? cluster.tryCheckLayout(source) : undefined
    if (check && !(await check)) {
      order.push(source)
      continue
    }

    try {
      return await read(source)
    } catch (error) {
      // A session that the caller's signal has ended also reports a lost connection.
      if (!isOutage(error) || connection.interruptions !== interruptions) throw error
      firstError ??= error
    }
  }
  throw firstError
}
