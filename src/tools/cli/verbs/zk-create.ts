import { Command, Option } from 'commander'
import type { CreateMode } from '../../../coordination/index.ts'
import {
  type CoordinationFlags,
  withCoordination,
  withCoordinationFlags,
} from '../clients/with-coordination.ts'
import { dataArgument } from '../input/data-argument.ts'
import { wholeNumber } from '../input/numbers.ts'
import { print } from '../output/output.ts'

interface CreateFlags extends CoordinationFlags {
  readonly mode: CreateMode
  readonly ttlMs?: number
  readonly parents?: true
  readonly private?: true
}

/** Ephemeral modes are left out: the znode would be deleted when the command exits. */
const MODES: readonly CreateMode[] = ['persistent', 'persistent-sequential', 'container']

export function zkCreateCommand(): Command {
  const verb = new Command('create')
    .description('Create a znode and print its path.')
    .argument('<path>', 'path of the znode')
    .argument('[data]', 'data as text; - reads standard input', '')
    .addOption(new Option('--mode <mode>', 'create mode').choices(MODES).default('persistent'))
    .option(
      '--ttl-ms <ms>',
      'delete the znode once it has no children and has not been modified for this long',
      wholeNumber(1, 2 ** 40 - 1),
    )
    .option('--parents', 'create missing parents')
    .option('--private', 'grant access only to the authenticated user')
  return withCoordinationFlags(verb).action(create)
}

async function create(path: string, text: string, flags: CreateFlags): Promise<void> {
  const { acl } = await import('../../../coordination/index.ts')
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
