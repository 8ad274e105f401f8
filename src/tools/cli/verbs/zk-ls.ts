import { Command } from 'commander'
import { nodesBelow } from '../clients/tree-walk.ts'
import {
  type CoordinationFlags,
  withCoordination,
  withCoordinationFlags,
} from '../clients/with-coordination.ts'
import { print, printJson } from '../output/output.ts'
import { type PageFlags, printNextPage, selectPage, withPageFlags } from '../output/paging.ts'
import { Progress } from '../output/progress.ts'

interface LsFlags extends CoordinationFlags, PageFlags {
  readonly recursive?: true
  readonly json?: true
}

export function zkLsCommand(): Command {
  const verb = new Command('ls')
    .description('List the children of a znode, one per line.')
    .argument('[path]', 'path of the znode', '/')
    .option('-r, --recursive', 'list all descendants, with full paths')
    .option('--json', 'print JSON')
  return withCoordinationFlags(withPageFlags(verb)).action(ls)
}

async function ls(path: string, flags: LsFlags): Promise<void> {
  await withCoordination(flags, async (client) => {
    const isStreamed = !flags.json && flags.page === undefined
    const progress = new Progress(`znodes below ${path}`)
    const nodes = flags.recursive
      ? nodesBelow(client, path)
      : (await client.children(path)).children.toSorted()
    async function* withProgress(): AsyncGenerator<string, void> {
      for await (const node of nodes) {
        yield node
        if (!isStreamed || !process.stdout.isTTY) progress.step()
      }
      progress.end()
    }
    if (isStreamed) {
      for await (const node of withProgress()) print(node)
      return
    }
    const { items, pages } = await selectPage(withProgress(), flags)
    printNextPage(flags, pages)
    if (flags.json) printJson(items)
    else print(...items)
  })
}
