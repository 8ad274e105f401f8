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
    .description('List the children of a node, one a line.')
    .argument('[path]', 'the node', '/')
    .option('-r, --recursive', 'everything below it, by its whole path')
    .option('--json', 'one JSON document')
  return withCoordinationFlags(verb, 'the nodes are').action(ls)
}

async function ls(path: string, flags: LsFlags): Promise<void> {
  await withCoordination(flags, async (client) => {
    const found: string[] = []
    const progress = new Progress(`nodes below ${path}`)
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
