import { Command } from 'commander'
import {
  type CoordinationFlags,
  withCoordination,
  withCoordinationFlags,
} from '../clients/with-coordination.ts'
import { statForJson } from '../output/node-stat.ts'
import { printData, printJson } from '../output/output.ts'

interface GetFlags extends CoordinationFlags {
  readonly json?: true
}

export function zkGetCommand(): Command {
  const verb = new Command('get')
    .description('Print the data of a znode.')
    .argument('<path>', 'path of the znode')
    .option('--json', 'print JSON with the stat and the data (as text, or as base64 if it is not UTF-8)')
  return withCoordinationFlags(verb).action(get)
}

async function get(path: string, flags: GetFlags): Promise<void> {
  await withCoordination(flags, async (client) => {
    const { data, stat } = await client.get(path)
    if (flags.json) printJson({ path, ...readable(data), stat: statForJson(stat) })
    else printData(data)
  })
}

function readable(data: Uint8Array): { readonly text: string } | { readonly base64: string } {
  try {
    return { text: new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(data) }
  } catch {
    return { base64: Buffer.from(data).toString('base64') }
  }
}
