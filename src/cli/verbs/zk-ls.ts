import { Command } from 'commander'
import { print, printJson } from '../output.ts'
import { Progress } from '../progress.ts'
import { nodesBelow } from '../tree-walk.ts'
import { type CoordinationFlags, withCoordination, withCoordinationFlags } from '../with-coordination.ts'

interface LsFlags extends CoordinationFlags {
  readonly recursive?: true
  readonly json?: true
}

export function zkLsCommand(): Command {
  const verb = new Command('ls')
    .description('List the children of a znode, one per line.')
    .argument('[path]', 'path of the znode', '/')
    .option('-r, --recursive', 'list all descendants, with full paths')
    .option('--json', 'print JSON')
  return withCoordinationFlags(verb, 'the znodes').action(ls)
}

async function ls(path: string, flags: LsFlags): Promise<void> {
  await withCoordination(flags, async (client) => {
    const found: string[] = []
    const progress = new Progress(`znodes below ${path}`)
    const nodes = flags.recursive
      ? nodesBelow(client, path)
      : (await client.children(path)).children.toSorted()
    for await (const node of nodes) {
      if (flags.json) found.push(node)
      else print(node)
      if (flags.json || !process.stdout.isTTY) progress.step()
    }
    progress.end()
    if (flags.json) printJson(found)
  })
}
