import { Command } from 'commander'
import {
  type CoordinationFlags,
  withCoordination,
  withCoordinationFlags,
} from '../clients/with-coordination.ts'
import { printJson, printMessage, printRow } from '../output/output.ts'

interface WatchFlags extends CoordinationFlags {
  readonly recursive?: true
  readonly json?: true
}

export function zkWatchCommand(): Command {
  const verb = new Command('watch')
    .description('Print the changes of a znode, one per line, until Ctrl-C.')
    .argument('<path>', 'path of the znode, which need not exist yet')
    .option('-r, --recursive', 'also watch all descendants')
    .option('--json', 'print each change as one line of JSON')
    .addHelpText(
      'after',
      `
Event types: created, deleted, data-changed, children-changed and missed. "missed" means that changes may have
occurred while the connection was down: read the znode again.`,
    )
  return withCoordinationFlags(verb).action(watch)
}

async function watch(path: string, flags: WatchFlags): Promise<void> {
  await withCoordination(flags, async (client) => {
    const changes = await client.watch(path, { recursive: flags.recursive === true })
    const stop = (): void => void changes.close()
    process.once('SIGINT', stop)
    // The reader of stdout has exited.
    process.stdout.once('error', stop)
    printMessage(`watching ${path}; press Ctrl-C to stop`)
    try {
      for await (const change of changes)
        if (flags.json) printJson(change, 0)
        else printRow([change.type, change.path])
    } finally {
      process.off('SIGINT', stop)
      process.stdout.off('error', stop)
    }
  })
}
