import { Command } from 'commander'
import type { RuleStore } from '../../../governance/internal.ts'
import { activeRules, type RulesFlags, withRules, withRulesFlags } from '../clients/with-rules.ts'
import { wholeNumber } from '../input/numbers.ts'
import { printJson } from '../output/output.ts'
import { printTable } from '../output/table.ts'

interface GetFlags extends RulesFlags {
  readonly list?: true
}

const COLUMNS = ['VERSION', 'SET', 'RULES'] as const

export function rulesGetCommand(): Command {
  const verb = new Command('get')
    .description('Print the active rules, or an earlier version, as JSON.')
    .argument('[version]', 'version number', wholeNumber(1, Number.MAX_SAFE_INTEGER))
    .option('--list', 'list the stored versions instead')
  return withRulesFlags(verb).action(get)
}

async function get(version: number | undefined, flags: GetFlags): Promise<void> {
  await withRules(flags, async (store) => {
    if (flags.list) await printVersions(store)
    else {
      const document =
        version === undefined ? await activeRules(store) : (await store.read(version)).book.document
      printJson(document)
    }
  })
}

async function printVersions(store: RuleStore): Promise<void> {
  const rows: string[][] = []
  for (const version of await store.versions()) {
    const { atMs, book } = await store.read(version)
    rows.push([String(version), new Date(atMs).toISOString(), String(book.document.rules.length)])
  }
  printTable(COLUMNS, rows)
}
