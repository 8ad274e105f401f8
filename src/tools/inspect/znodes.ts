import type { CoordinationClient } from '../../coordination/shared.ts'
import { HIDDEN, hideSecrets, unlessCode } from '../../platform/base/index.ts'
import { pageOf } from './paging.ts'
import type { ListQuery, Znode } from './types.ts'
import { shownValue } from './values.ts'
import { statForJson } from './znode-stat.ts'

/** A znode with one page of its children. Undefined if it does not exist. */
export async function readZnode(
  client: CoordinationClient,
  shownPath: string,
  query: ListQuery,
): Promise<Znode | undefined> {
  const read = async (): Promise<Znode> => {
    const path = await storedPath(client, shownPath)
    const [{ data, stat }, { children }] = await Promise.all([client.get(path), client.children(path)])
    const page = pageOf(children.toSorted(), query, hideSecrets)
    const items = await Promise.all(
      page.items.map(async (child) => {
        const name = hideSecrets(child)
        const place = { name, path: below(shownPath, name) }
        // Newer ZooKeeper servers check the ACL for `exists` too.
        const found = await unlessCode(
          client.exists(below(path, child)).then((stat) => ({ stat })),
          'COORDINATION_NO_AUTH',
        )
        if (found === undefined) return place
        if (!found.stat) return []
        const { childCount: children, dataLength: bytes, ephemeralOwner } = found.stat
        return { ...place, children, bytes, isEphemeral: ephemeralOwner !== 0n }
      }),
    )
    return {
      path: shownPath,
      data: shownValue(data),
      stat: statForJson(stat),
      children: { ...page, items: items.flat() },
    }
  }
  return await unlessCode(read(), 'COORDINATION_NO_NODE')
}

/** The name of a Dubbo provider's znode contains its token, so a shown path may have hidden parts. */
async function storedPath(client: CoordinationClient, shownPath: string): Promise<string> {
  if (!shownPath.includes(HIDDEN)) return shownPath
  let path = '/'
  for (const name of shownPath.split('/').slice(1)) {
    const names = name.includes(HIDDEN) ? (await client.children(path)).children : []
    path = below(path, names.find((stored) => hideSecrets(stored) === name) ?? name)
  }
  return path
}

function below(path: string, name: string): string {
  return `${path === '/' ? '' : path}/${name}`
}
