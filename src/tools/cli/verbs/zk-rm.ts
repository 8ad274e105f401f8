import { Command } from 'commander'
import type { CoordinationClient } from '../../../coordination/index.ts'
import { isFenbuError } from '../../../platform/base/index.ts'
import { nodesBelow } from '../clients/tree-walk.ts'
import {
  type CoordinationFlags,
  withCoordination,
  withCoordinationFlags,
} from '../clients/with-coordination.ts'
import { cliError } from '../errors.ts'
import { printMessage } from '../output/output.ts'
import { Progress } from '../output/progress.ts'

interface RmFlags extends CoordinationFlags {
  readonly recursive?: true
  readonly yes?: true
}

/** Number of pipelined delete requests. */
const DELETIONS_AT_ONCE = 100
/** Maximum passes over a subtree in which other clients keep creating znodes. */
const ROUNDS_MAX = 5

export function zkRmCommand(): Command {
  const verb = new Command('rm')
    .description('Delete a znode.')
    .argument('<path>', 'path of the znode')
    .option('-r, --recursive', 'also delete all descendants; without --yes, only count them')
    .option('--yes', 'confirm a recursive delete')
  return withCoordinationFlags(verb).action(rm)
}

async function rm(path: string, flags: RmFlags): Promise<void> {
  if (path === '/') throw cliError('CLI_ARGUMENT_INVALID', '/ cannot be deleted; delete its children instead')
  await withCoordination(flags, async (client) => {
    const below = flags.recursive ? await client.allChildrenNumber(path) : 0
    if (below > 0 && !flags.yes)
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        `${path} has ${below} descendants, so nothing was deleted; add --yes to delete them all`,
      )
    if (below === 0) await client.delete(path)
    else printMessage(`${await deleteTree(client, path)} znodes deleted`)
  })
}

/** Deletes a subtree, children first, and returns the number of deleted znodes. */
async function deleteTree(client: CoordinationClient, top: string): Promise<number> {
  const [found, deleted] = [new Progress('znodes found'), new Progress('znodes deleted')]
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

/**
 * Deletes `nodes` in reverse order. If another client has added children meanwhile, returns false, or throws on the
 * `last` pass.
 */
async function deleteAll(
  client: CoordinationClient,
  nodes: readonly string[],
  progress: Progress,
  last: boolean,
): Promise<boolean> {
  let isEmpty = true
  for (let end = nodes.length; end > 0; end -= DELETIONS_AT_ONCE) {
    // Requests run in FIFO order, so a parent's delete can be pipelined after those of its children.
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
