import type { CoordinationClient } from '../../../coordination/shared.ts'
import { isFenbuError } from '../../../platform/base/index.ts'

/** Number of pipelined `children` requests, which share one round trip. */
const LISTS_AT_ONCE = 100

/** Yields all descendants of a znode, parents first, sorted by name. Skips znodes that are deleted during the walk. */
export async function* nodesBelow(client: CoordinationClient, top: string): AsyncGenerator<string, void> {
  yield* walk(client, top, (await client.children(top)).children)
}

async function* walk(
  client: CoordinationClient,
  parent: string,
  children: readonly string[],
): AsyncGenerator<string, void> {
  const paths = children.toSorted().map((name) => childPath(parent, name))
  for (let from = 0; from < paths.length; from += LISTS_AT_ONCE) {
    const some = paths.slice(from, from + LISTS_AT_ONCE)
    const lists = await Promise.all(some.map((path) => childrenIfThere(client, path)))
    for (const [at, path] of some.entries()) {
      const below = lists[at]
      if (below === undefined) continue
      yield path
      yield* walk(client, path, below)
    }
  }
}

async function childrenIfThere(
  client: CoordinationClient,
  path: string,
): Promise<readonly string[] | undefined> {
  try {
    return (await client.children(path)).children
  } catch (error) {
    if (isFenbuError(error, 'COORDINATION_NO_NODE')) return undefined
    throw error
  }
}

function childPath(parent: string, name: string): string {
  return parent === '/' ? `/${name}` : `${parent}/${name}`
}
