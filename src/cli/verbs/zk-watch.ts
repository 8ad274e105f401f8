import { Command } from 'commander'
import { printJson, printMessage, printRow } from '../output.ts'
import { type CoordinationFlags, withCoordination, withCoordinationFlags } from '../with-coordination.ts'

interface WatchFlags extends CoordinationFlags {
  readonly recursive?: true
  readonly json?: true
}

export function zkWatchCommand(): Command {
  const verb = new Command('watch')
    .description('Print each change of a node on a line of its own, until Ctrl-C.')
    .argument('<path>', 'the node; it need not be there yet')
    .option('-r, --recursive', 'of everything below it, too')
    .option('--json', 'each change as one JSON document')
    .addHelpText(
      'after',
      `
created, deleted, data-changed, children-changed; and missed, where the connection was away and something may have
changed that is not told: look again.`,
    )
  return withCoordinationFlags(verb, 'the nodes are').action(watch)
}

async function watch(path: string, flags: WatchFlags): Promise<void> {
  await withCoordination(flags, async (client) => {
    const changes = await client.watch(path, { recursive: flags.recursive === true })
    const stop = (): void => void changes.close()
    process.once('SIGINT', stop)
    // Whoever read the output is gone.
    process.stdout.once('error', stop)
    printMessage(`watching ${path}; Ctrl-C ends it`)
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
