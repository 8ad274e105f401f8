import { Command, Option } from 'commander'
import type { CreateMode } from '../../coordination/index.ts'
import { dataArgument } from '../data-argument.ts'
import { wholeNumber } from '../numbers.ts'
import { print } from '../output.ts'
import { type CoordinationFlags, withCoordination, withCoordinationFlags } from '../with-coordination.ts'

interface CreateFlags extends CoordinationFlags {
  readonly mode: CreateMode
  readonly ttlMs?: number
  readonly parents?: true
  readonly private?: true
}

/** An ephemeral node would end with this command. */
const MODES: readonly CreateMode[] = ['persistent', 'persistent-sequential', 'container']

export function zkCreateCommand(): Command {
  const verb = new Command('create')
    .description('Create a node, and print its path.')
    .argument('<path>', 'the node')
    .argument('[data]', 'text; - for what standard input holds', '')
    .addOption(new Option('--mode <mode>', 'what kind of node').choices(MODES).default('persistent'))
    .option(
      '--ttl-ms <ms>',
      'it goes once it is without children and unchanged for so long',
      wholeNumber(1, 2 ** 40 - 1),
    )
    .option('--parents', 'create the parents that are missing, too')
    .option('--private', 'only for whoever the credentials name')
  return withCoordinationFlags(verb, 'the nodes are').action(create)
}

async function create(path: string, text: string, flags: CreateFlags): Promise<void> {
  const { acl } = await import('../../coordination/index.ts')
  const data = await dataArgument(text === '-' ? undefined : text)
  const { mode, ttlMs, parents } = flags
  await withCoordination(flags, async (client) => {
    const parent = path.slice(0, path.lastIndexOf('/'))
    if (parents && parent !== '') await client.ensure(parent)
    const created = await client.create(path, data, {
      mode,
      ...(ttlMs !== undefined && { ttlMs }),
      ...(flags.private && { acl: [acl.auth('all')] }),
    })
    print(created.path)
  })
}
