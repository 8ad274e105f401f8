import { Command } from 'commander'
import { dataArgument } from '../data-argument.ts'
import { wholeNumber } from '../numbers.ts'
import { printMessage } from '../output.ts'
import { type CoordinationFlags, withCoordination, withCoordinationFlags } from '../with-coordination.ts'

interface SetFlags extends CoordinationFlags {
  readonly expect?: number
}

export function zkSetCommand(): Command {
  const verb = new Command('set')
    .description('Replace the data of a node that is there.')
    .argument('<path>', 'the node')
    .argument('[data]', 'text; without it, what standard input holds')
    .option('--expect <version>', 'only if its data has this version', wholeNumber(0, 2 ** 31 - 1))
  return withCoordinationFlags(verb, 'the nodes are').action(set)
}

async function set(path: string, text: string | undefined, flags: SetFlags): Promise<void> {
  const data = await dataArgument(text)
  await withCoordination(flags, async (client) => {
    const { version } = await client.set(
      path,
      data,
      flags.expect === undefined ? {} : { version: flags.expect },
    )
    printMessage(`${path} has version ${version}`)
  })
}
