import { Command } from 'commander'
import {
  type CoordinationFlags,
  withCoordination,
  withCoordinationFlags,
} from '../clients/with-coordination.ts'
import { dataArgument } from '../input/data-argument.ts'
import { wholeNumber } from '../input/numbers.ts'
import { printMessage } from '../output/output.ts'

interface SetFlags extends CoordinationFlags {
  readonly expect?: number
}

export function zkSetCommand(): Command {
  const verb = new Command('set')
    .description('Replace the data of an existing znode.')
    .argument('<path>', 'path of the znode')
    .argument('[data]', 'data as text (default: standard input)')
    .option('--expect <version>', 'fail unless the data has this version', wholeNumber(0, 2 ** 31 - 1))
  return withCoordinationFlags(verb).action(set)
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
