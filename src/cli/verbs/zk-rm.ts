import { Command } from 'commander'
import { isFenbuError } from '../../base/index.ts'
import type { CoordinationClient } from '../../coordination/index.ts'
import { cliError } from '../errors.ts'
import { printMessage } from '../output.ts'
import { Progress } from '../progress.ts'
import { nodesBelow } from '../tree-walk.ts'
import { type CoordinationFlags, withCoordination, withCoordinationFlags } from '../with-coordination.ts'

interface RmFlags extends CoordinationFlags {
  readonly recursive?: true
  readonly yes?: true
}

/** Deletions under way at once. */
const DELETIONS_AT_ONCE = 100
/** Times that a tree is gone through in which others create nodes meanwhile. */
const ROUNDS_MAX = 5

export function zkRmCommand(): Command {
  const verb = new Command('rm')
    .description('Delete a node.')
    .argument('<path>', 'the node')
    .option('-r, --recursive', 'everything below it, too; says how much that is, and does it only with --yes')
    .option('--yes', 'yes, all of it')
  return withCoordinationFlags(verb, 'the nodes are').action(rm)
}

async function rm(path: string, flags: RmFlags): Promise<void> {
  if (path === '/') throw cliError('CLI_ARGUMENT_INVALID', '/ cannot be deleted; name the nodes below it')
  await withCoordination(flags, async (client) => {
    const below = flags.recursive ? await client.allChildrenNumber(path) : 0
    if (below > 0 && !flags.yes)
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        `${path} has ${below} nodes below it, and nothing was deleted; add --yes to delete all of them`,
      )
    if (below === 0) await client.delete(path)
    else printMessage(`${await deleteTree(client, path)} nodes deleted`)
  })
}

/** Children before their parents; returns how many nodes went. */
async function deleteTree(client: CoordinationClient, top: string): Promise<number> {
  const [found, deleted] = [new Progress('nodes found'), new Progress('nodes deleted')]
  try {
    for (let round = 1; ; round++) {
      const nodes = [top]
      for await (const node of nodesBelow(client, top)) {
        nodes.push(node)
        found.step()
      }
      found.end()
      if (await deleteAll(client, nodes, deleted, round === ROUNDS_MAX)) return deleted.count
    }
  } finally {
    found.end()
    deleted.end()
  }
}

/** In the opposite order. False if somebody has created nodes among them meanwhile, which is an error the `last` time. */
async function deleteAll(
  client: CoordinationClient,
  nodes: readonly string[],
  progress: Progress,
  last: boolean,
): Promise<boolean> {
  let isEmpty = true
  for (let end = nodes.length; end > 0; end -= DELETIONS_AT_ONCE) {
    // Answered in the order in which they are sent: a parent may follow its children at once.
    const some = nodes.slice(Math.max(0, end - DELETIONS_AT_ONCE), end).toReversed()
    const deletions = some.map(async (node) => {
      try {
        await client.delete(node)
        progress.step()
      } catch (error) {
        if (isFenbuError(error, 'COORDINATION_NO_NODE')) return
        if (last || !isFenbuError(error, 'COORDINATION_NOT_EMPTY')) throw error
        isEmpty = false
      }
    })
    await Promise.all(deletions)
  }
  return isEmpty
}
